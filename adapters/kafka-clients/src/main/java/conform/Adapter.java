package conform;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.ConsumerProtocolAssignment;
import org.apache.kafka.common.message.ConsumerProtocolSubscription;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;

/** Speaks the adapter protocol for the message classes of kafka-clients: one JSON line in, one out. */
public final class Adapter {
    /** A message of the library, and the API it belongs to: none, if it is a header or a payload. */
    record Kind(Class<? extends Message> data, short lowest, short highest, ApiMessageType api) {
        Kind(Message message, ApiMessageType api) {
            this(message.getClass(), message.lowestSupportedVersion(), message.highestSupportedVersion(), api);
        }

        boolean isRequest() {
            return data.getSimpleName().endsWith("RequestData");
        }

        /** A message with these fields. The others have their defaults. */
        Message message(JsonNode value) throws ReflectiveOperationException, IOException {
            return (Message) Values.fromJson(value, data);
        }
    }

    private static final Map<String, Kind> KINDS = new TreeMap<>();

    static {
        KINDS.put("RequestHeader", new Kind(new RequestHeaderData(), null));
        KINDS.put("ResponseHeader", new Kind(new ResponseHeaderData(), null));
        KINDS.put("ConsumerProtocolSubscription", new Kind(new ConsumerProtocolSubscription(), null));
        KINDS.put("ConsumerProtocolAssignment", new Kind(new ConsumerProtocolAssignment(), null));
        for (ApiMessageType api : ApiMessageType.values()) {
            try {
                KINDS.put(api.name + "Request", new Kind(api.newRequest(), api));
                KINDS.put(api.name + "Response", new Kind(api.newResponse(), api));
            } catch (UnsupportedVersionException removed) {
                // The library still lists the key of an API that it has dropped.
            }
        }
    }

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        try {
            for (String line; (line = in.readLine()) != null; ) {
                JsonNode asked = Values.JSON.readTree(line);
                String op = asked.path("op").asText();
                if (op.equals("stop")) {
                    return;
                } else if (op.equals("start") && asked.path("protocol").asInt() != 1) {
                    throw new IOException("expected protocol 1, got " + asked.path("protocol"));
                } else if (!asked.isMissingNode()) {
                    out.println(op.equals("start") ? handshake() : answer(op, asked));
                }
            }
        } catch (IOException notOurs) {
            System.err.println("kafka-clients adapter: " + notOurs.getMessage());
            System.exit(2);
        }
    }

    private static ObjectNode handshake() throws IOException {
        Properties release = new Properties();
        try (InputStream text = Message.class.getResourceAsStream("/kafka/kafka-version.properties")) {
            release.load(text);
        }
        ObjectNode answer = Values.JSON.createObjectNode().put("protocol", 1).put("peer", "kafka-clients");
        answer.put("version", release.getProperty("version")).put("language", "java").putObject("operations");
        ObjectNode supports = answer.putObject("supports");
        supports.putObject("RecordBatch").put("decode", "0-2").put("encode", "0-2");
        KINDS.forEach((name, kind) -> {
            String versions = kind.lowest + "-" + kind.highest;
            supports.putObject(name).put("decode", versions).put("encode", versions);
        });
        return answer;
    }

    private static ObjectNode answer(String op, JsonNode asked) {
        ObjectNode answer = Values.JSON.createObjectNode();
        try {
            perform(op, asked, answer);
        } catch (Throwable thrown) {
            Throwable cause = thrown instanceof InvocationTargetException ? thrown.getCause() : thrown;
            String why = cause.getClass().getSimpleName() + ": " + cause.getMessage();
            answer.removeAll();
            if (cause instanceof Unsupported) {
                answer.put("unsupported", cause.getMessage());
            } else if (cause instanceof JsonProcessingException || cause instanceof CharacterCodingException) {
                answer.put("unsupported", "cannot convert to a Java value: " + why);
            } else {
                // The generated classes reject input with a plain RuntimeException, so callers must catch all its
                // subclasses, as the broker does. Callers do not expect an Error, such as OutOfMemoryError.
                answer.put(cause instanceof Error ? "panic" : "error", why);
            }
        }
        return answer.set("id", asked.get("id"));
    }

    private static void perform(String op, JsonNode asked, ObjectNode answer) throws ReflectiveOperationException, IOException {
        String name = asked.path("message").asText();
        if (name.equals("RecordBatch") && op.equals("decode")) {
            answer.set("value", Batches.read(ByteBuffer.wrap(HexFormat.of().parseHex(asked.path("bytes").asText()))));
            return;
        } else if (name.equals("RecordBatch") && op.equals("encode")) {
            answer.put("bytes", HexFormat.of().formatHex(Batches.write(asked.get("value"), asked.path("unusual"))));
            return;
        }
        Kind kind = KINDS.get(name);
        short version = (short) asked.path("version").asInt();
        if (kind == null || version < kind.lowest || version > kind.highest || !List.of("decode", "encode", "recode").contains(op)) {
            throw new Unsupported("no way to " + op + " " + name + " version " + version);
        }
        Kind header = KINDS.get(kind.isRequest() ? "RequestHeader" : "ResponseHeader");
        String part = asked.path("part").asText("body");
        if (part.equals("header")) {
            version = kind.isRequest() ? kind.api.requestHeaderVersion(version) : kind.api.responseHeaderVersion(version);
            kind = header;
        }
        JsonNode value = asked.path("value");
        ByteBuffer bytes = ByteBuffer.wrap(HexFormat.of().parseHex(asked.path("bytes").asText()));
        byte[] written;
        if (part.equals("frame")) {
            Frame frame = op.equals("encode")
                ? new Frame(header.message(value.get("header")), kind.message(value.get("body")))
                : Frame.read(bytes, kind.api, kind.isRequest(), version);
            if (op.equals("decode")) {
                ObjectNode both = answer.putObject("value");
                both.set("header", Values.toJson(frame.header()));
                both.set("body", Values.toJson(frame.body()));
                answer.put("left", bytes.remaining());
                return;
            }
            written = frame.write(kind.api, version);
        } else {
            Message message = kind.message(value);
            if (!op.equals("encode")) {
                message.read(new ByteBufferAccessor(bytes), version);
            }
            if (op.equals("decode")) {
                answer.set("value", Values.toJson(message));
                answer.put("left", bytes.remaining());
                return;
            }
            byte[] prefixed = MessageUtil.toVersionPrefixedBytes(version, message);
            written = Arrays.copyOfRange(prefixed, Short.BYTES, prefixed.length);
        }
        answer.put("bytes", HexFormat.of().formatHex(written));
    }

    /** The library cannot do this. */
    static final class Unsupported extends RuntimeException {
        private static final long serialVersionUID = 1;

        Unsupported(String why) {
            super(why);
        }
    }
}
