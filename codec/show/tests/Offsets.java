// Prints records of __consumer_offsets and the consumer protocol, as Apache Kafka writes and reads them. It needs a new
// broker, such as that of `tools/kafka-setups --hold no-deletion`. From this folder:
//   java -cp '../../../target/peers/apache-kafka/4.4.0/jars/*' Offsets.java HOST:PORT > apache-kafka.txt
// Each line has, between tabs: a source, the key and the value in hex, and both in Kafka's own JSON. `-` is none.
//   classes                   each record type in each version, with something in every field
//   broker                    what the broker wrote for a few groups
//   subscription, assignment  each version

import java.lang.reflect.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.group.generated.*;
import org.apache.kafka.server.common.ApiMessageAndVersion;

public class Offsets {
    static final GroupCoordinatorRecordSerde SERDE = new GroupCoordinatorRecordSerde();
    static final TopicPartition PARTITION = new TopicPartition("orders", 0);
    static final Deserializer<byte[]> BYTES = new ByteArrayDeserializer();
    static int counter;

    public static void main(String[] args) throws Exception {
        for (CoordinatorRecordType type : CoordinatorRecordType.values()) {
            for (short version = type.lowestSupportedVersion(); version <= type.highestSupportedVersion(); version++) {
                counter = 0;
                ApiMessage key = fill(type.newRecordKey()), value = fill(type.newRecordValue());
                CoordinatorRecord record = CoordinatorRecord.record(key, new ApiMessageAndVersion(value, version));
                print("classes", SERDE.serializeKey(record), SERDE.serializeValue(record));
            }
        }
        for (short version = 0; version <= ConsumerProtocolSubscription.HIGHEST_SUPPORTED_VERSION; version++) {
            ByteBuffer bytes = MessageUtil.toVersionPrefixedByteBuffer(version, fill(new ConsumerProtocolSubscription()));
            var read = ConsumerProtocol.deserializeConsumerProtocolSubscription(bytes.duplicate());
            line("subscription", "-", hex(bytes.array()), "-", ConsumerProtocolSubscriptionJsonConverter.write(read, version));
        }
        for (short version = 0; version <= ConsumerProtocolAssignment.HIGHEST_SUPPORTED_VERSION; version++) {
            ByteBuffer bytes = MessageUtil.toVersionPrefixedByteBuffer(version, fill(new ConsumerProtocolAssignment()));
            var read = ConsumerProtocol.deserializeConsumerProtocolAssignment(bytes.duplicate());
            line("assignment", "-", hex(bytes.array()), "-", ConsumerProtocolAssignmentJsonConverter.write(read, version));
        }
        useGroups(args[0]);
        try (var reader = new KafkaConsumer<>(settings(args[0]), BYTES, BYTES)) {
            var all = reader.partitionsFor("__consumer_offsets").stream().map(one -> new TopicPartition(one.topic(), one.partition())).toList();
            reader.assign(all);
            reader.seekToBeginning(all);
            for (var end : reader.endOffsets(all).entrySet()) {
                while (reader.position(end.getKey()) < end.getValue()) {
                    reader.poll(Duration.ofSeconds(1)).forEach(record -> print("broker", record.key(), record.value()));
                }
            }
        }
    }

    static Map<String, Object> settings(String broker, String... more) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", broker, "client.id", "reader"));
        for (int at = 0; at < more.length; at += 2) settings.put(more[at], more[at + 1]);
        return settings;
    }

    // Each group commits offset 42. The classic one also commits 43 in a transaction. Then they are deleted.
    static void useGroups(String broker) throws Exception {
        try (Admin admin = Admin.create(settings(broker))) {
            admin.createTopics(List.of(new NewTopic(PARTITION.topic(), 1, (short) 1))).all().get();
            for (String protocol : List.of("classic", "consumer")) {
                var settings = settings(broker, "group.id", protocol, "group.protocol", protocol, "enable.auto.commit", "false");
                try (var consumer = new KafkaConsumer<>(settings, BYTES, BYTES)) {
                    consumer.subscribe(List.of(PARTITION.topic()));
                    while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(200));
                    consumer.commitSync(Map.of(PARTITION, new OffsetAndMetadata(42, "note")));
                    if (protocol.equals("classic")) commitInTransaction(broker, consumer.groupMetadata());
                }
            }
            try (var consumer = new KafkaShareConsumer<>(settings(broker, "group.id", "share"), BYTES, BYTES)) {
                consumer.subscribe(List.of(PARTITION.topic()));
                for (int polls = 0; polls < 15; polls++) consumer.poll(Duration.ofSeconds(1));
            }
            admin.deleteConsumerGroups(List.of("classic", "consumer")).all().get();
        }
    }

    static void commitInTransaction(String broker, ConsumerGroupMetadata group) {
        var settings = settings(broker, "transactional.id", "t");
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(PARTITION, new OffsetAndMetadata(43)), group);
            producer.commitTransaction();
        }
    }

    static <T> T fill(T struct) throws Exception {
        Method[] methods = struct.getClass().getMethods();
        Arrays.sort(methods, Comparator.comparing(Method::getName));
        for (Method method : methods) {
            if (method.getName().startsWith("set") && method.getReturnType() == struct.getClass()) {
                method.invoke(struct, something(method.getGenericParameterTypes()[0]));
            }
        }
        return struct;
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    static Object something(Type type) throws Exception {
        if (type instanceof ParameterizedType list) return List.of(something(list.getActualTypeArguments()[0]));
        Class<?> of = (Class<?>) type;
        int number = ++counter;
        if (of == byte.class) return (byte) number;
        if (of == short.class || of == Short.class) return (short) number;
        if (of == int.class || of == Integer.class) return number;
        if (of == long.class) return (1L << 40) + number;
        if (of == String.class) return "s" + number;
        if (of == Uuid.class) return new Uuid(number, -number);
        if (of == byte[].class) return new byte[] {(byte) number};
        if (of == ByteBuffer.class) return ByteBuffer.wrap(new byte[] {(byte) number});
        if (!Collection.class.isAssignableFrom(of)) return fill(of.getConstructor().newInstance());
        Collection all = (Collection) of.getConstructor().newInstance();
        all.add(something(((ParameterizedType) of.getGenericSuperclass()).getActualTypeArguments()[0]));
        return all;
    }

    static void print(String source, byte[] key, byte[] value) {
        CoordinatorRecord read = SERDE.deserialize(ByteBuffer.wrap(key), value == null ? null : ByteBuffer.wrap(value));
        Object json = value == null ? "-" : CoordinatorRecordJsonConverters.writeRecordValueAsJson(read.value().message(), read.value().version());
        line(source, hex(key), hex(value), CoordinatorRecordJsonConverters.writeRecordKeyAsJson(read.key()), json);
    }

    static void line(Object... columns) {
        System.out.println(String.join("\t", Arrays.stream(columns).map(Object::toString).toList()));
    }

    static String hex(byte[] bytes) {
        return bytes == null ? "-" : HexFormat.of().formatHex(bytes);
    }
}
