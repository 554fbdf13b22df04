package conform;

import com.fasterxml.jackson.core.json.JsonReadFeature;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.types.RawTaggedField;

/**
 * Kafka's message classes to and from the suite's JSON. It uses their accessors: the generated JSON converters drop unknown tags,
 * and reject some values before the codec sees them.
 */
final class Values {
    static final JsonMapper JSON = JsonMapper.builder().enable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES).build();
    private static final JsonMapper DEFINITIONS = JsonMapper.builder().enable(JsonReadFeature.ALLOW_JAVA_COMMENTS).build();
    private static final Map<Class<?>, Map<String, Field>> FIELDS = new HashMap<>();

    /** Fields that a later release renamed: their names in the older one, and what the suite's definitions call them. */
    private static final Map<String, String> RENAMED = Map.of(
        "TxnOffsetCommitRequest.GenerationId", "GenerationIdOrMemberEpoch",
        "VoteRequest.CandidateDirectoryId", "ReplicaDirectoryId");

    private record Field(Method getter, Method setter) {}

    /** The fields of a struct by the definition's names. The setters differ only in the case of the first letter. */
    private static Map<String, Field> fields(Class<?> struct) throws ReflectiveOperationException, IOException {
        Map<String, Field> fields = FIELDS.get(struct);
        if (fields == null) {
            String message = struct.getName().replaceAll(".*\\.|(Data)?(\\$.*)?$", "");
            List<String> names;
            try (InputStream definition = Message.class.getResourceAsStream("/common/message/" + message + ".json")) {
                names = DEFINITIONS.readTree(definition).findValuesAsText("name");
            }
            fields = new TreeMap<>();
            for (Method setter : struct.getMethods()) {
                String name = setter.getName().replaceFirst("^set", "");
                String lower = name.substring(0, 1).toLowerCase() + name.substring(1);
                name = names.contains(name) ? name : lower;
                if (setter.getName().startsWith("set") && !setter.isBridge() && names.contains(name)) {
                    String known = RENAMED.getOrDefault(message + "." + name, name);
                    fields.put(known, new Field(struct.getMethod(lower), setter));
                }
            }
            FIELDS.put(struct, fields);
        }
        return fields;
    }

    static JsonNode toJson(Object value) throws ReflectiveOperationException, IOException {
        if (value instanceof Message struct) {
            ObjectNode json = JSON.createObjectNode();
            for (Map.Entry<String, Field> field : fields(struct.getClass()).entrySet()) {
                json.set(field.getKey(), toJson(field.getValue().getter.invoke(struct)));
            }
            for (RawTaggedField tag : struct.unknownTaggedFields()) {
                // The library's tag number is signed; on the wire it is unsigned.
                ObjectNode shown = json.withArray("/_tags").addObject().put("tag", Integer.toUnsignedLong(tag.tag()));
                shown.put("hex", HexFormat.of().formatHex(tag.data()));
            }
            return json;
        } else if (value instanceof Collection<?> elements) {
            ArrayNode array = JSON.createArrayNode();
            for (Object element : elements) {
                array.add(toJson(element));
            }
            return array;
        } else if (value instanceof Uuid id) {
            return JSON.valueToTree(new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits()));
        } else if (value instanceof byte[] bytes) {
            return JSON.createObjectNode().put("hex", HexFormat.of().formatHex(bytes));
        } else if (value instanceof ByteBuffer buffer) {
            byte[] bytes = new byte[buffer.remaining()];
            buffer.duplicate().get(bytes);
            return toJson(bytes);
        } else if (value instanceof Long number && Math.abs(number) > 1L << 53) {
            // Some JSON parsers would round this number.
            return JSON.valueToTree(number.toString());
        } else if (value != null && value.getClass().getSimpleName().equals("MemoryRecords")) {
            // By name: the package of the record classes differs between releases.
            return toJson(value.getClass().getMethod("buffer").invoke(value));
        }
        return JSON.valueToTree(value);
    }

    /** A value for a setter with a parameter of that type. */
    static Object fromJson(JsonNode json, Type type) throws ReflectiveOperationException, IOException {
        Class<?> plain = (Class<?>) (type instanceof ParameterizedType generic ? generic.getRawType() : type);
        if (json.isNull() && !plain.isPrimitive()) {
            return null;
        } else if (Message.class.isAssignableFrom(plain)) {
            Message struct = (Message) plain.getConstructor().newInstance();
            for (Map.Entry<String, JsonNode> entry : json.properties()) {
                Field field = fields(plain).get(entry.getKey());
                if (field != null) {
                    field.setter.invoke(struct, fromJson(entry.getValue(), field.setter.getGenericParameterTypes()[0]));
                } else if (!entry.getKey().equals("_tags")) {
                    throw new Adapter.Unsupported(plain.getSimpleName() + " has no field " + entry.getKey());
                }
            }
            for (JsonNode tag : json.path("_tags")) {
                byte[] data = HexFormat.of().parseHex(tag.get("hex").asText());
                struct.unknownTaggedFields().add(new RawTaggedField((int) tag.get("tag").asLong(), data));
            }
            return struct;
        } else if (Collection.class.isAssignableFrom(plain)) {
            // List<X>, or an XCollection that extends ImplicitLinkedHashMultiCollection<X>.
            Type generic = plain.isInterface() ? type : plain.getGenericSuperclass();
            @SuppressWarnings("unchecked")
            Collection<Object> elements =
                plain.isInterface() ? new ArrayList<>() : (Collection<Object>) plain.getConstructor().newInstance();
            for (JsonNode element : json) {
                elements.add(fromJson(element, ((ParameterizedType) generic).getActualTypeArguments()[0]));
            }
            return elements;
        } else if (plain == Uuid.class) {
            UUID id = UUID.fromString(json.asText());
            return new Uuid(id.getMostSignificantBits(), id.getLeastSignificantBits());
        } else if (json.has("hex")) {
            ByteBuffer bytes = ByteBuffer.wrap(HexFormat.of().parseHex(json.get("hex").asText()));
            if (plain == String.class) {
                return StandardCharsets.UTF_8.newDecoder().decode(bytes).toString();
            } else if (plain == byte[].class) {
                return bytes.array();
            } else if (plain == ByteBuffer.class) {
                return bytes;
            }
            Class<?> records = Class.forName(plain.getPackageName() + ".MemoryRecords");
            return records.getMethod("readableRecords", ByteBuffer.class).invoke(null, bytes);
        }
        return JSON.treeToValue(json, plain);
    }
}
