package conform;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes and reads records. Keeps one producer or consumer for each combination of settings. */
final class Records implements AutoCloseable {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Map<Map<String, Object>, KafkaProducer<byte[], byte[]>> producers = new HashMap<>();
    private final Map<Map<String, Object>, KafkaConsumer<byte[], byte[]>> consumers = new HashMap<>();
    private Duration limit;

    ObjectNode perform(JsonNode asked) throws InterruptedException {
        limit = Duration.ofMillis(asked.path("timeout_ms").asInt(5000));
        ArrayNode results = asked.path("op").asText().equals("produce") ? produce(asked) : consume(asked);
        return JSON.createObjectNode().set("Responses", results);
    }

    @Override
    public void close() {
        producers.values().forEach(producer -> producer.close(limit));
        consumers.values().forEach(consumer -> consumer.close(limit));
    }

    private KafkaProducer<byte[], byte[]> producer(JsonNode asked) {
        Map<String, Object> settings = Adapter.settings(asked);
        boolean inTransaction = asked.hasNonNull("transactional_id");
        settings.put("acks", "all");
        settings.put("compression.type", asked.path("codec").asText("none"));
        settings.put("enable.idempotence", inTransaction || asked.path("idempotent").asBoolean());
        settings.put("max.block.ms", limit.toMillis());
        // Linger until flush(), so that all records go in one batch.
        settings.put("linger.ms", limit.toMillis());
        settings.put("delivery.timeout.ms", (int) limit.toMillis() * 2);
        if (inTransaction) {
            settings.put("transactional.id", asked.path("transactional_id").asText());
        }
        KafkaProducer<byte[], byte[]> producer = producers.get(settings);
        if (producer == null) {
            producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            try {
                if (inTransaction) {
                    producer.initTransactions();
                }
            } catch (KafkaException failed) {
                producer.close(limit);
                throw failed;
            }
            producers.put(settings, producer);
        }
        return producer;
    }

    private KafkaConsumer<byte[], byte[]> consumer(JsonNode asked) {
        Map<String, Object> settings = Adapter.settings(asked);
        boolean inGroup = asked.hasNonNull("group");
        if (inGroup) {
            settings.put("group.id", asked.path("group").asText());
        }
        settings.put("default.api.timeout.ms", (int) limit.toMillis());
        settings.put("auto.offset.reset", inGroup ? "earliest" : "none");
        settings.put("isolation.level", asked.path("read_committed").asBoolean() ? "read_committed" : "read_uncommitted");
        settings.put("enable.auto.commit", false);
        settings.put("allow.auto.create.topics", false);
        settings.put("fetch.max.wait.ms", 100);
        // The consumer must not return more than `count` records.
        settings.put("max.poll.records", 1);
        return consumers.computeIfAbsent(
            settings, unused -> new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer()));
    }

    private ArrayNode produce(JsonNode asked) throws InterruptedException {
        KafkaProducer<byte[], byte[]> producer = producer(asked);
        boolean inTransaction = asked.hasNonNull("transactional_id");
        if (inTransaction) {
            producer.beginTransaction();
        }
        boolean isWritten = false;
        try {
            List<List<Future<RecordMetadata>>> sent = new ArrayList<>();
            for (JsonNode one : asked.path("resources")) {
                List<Future<RecordMetadata>> futures = new ArrayList<>();
                for (JsonNode record : one.path("Records")) {
                    futures.add(producer.send(record(one.path("Topic").asText(), one.path("Partition").asInt(), record)));
                }
                sent.add(futures);
            }
            producer.flush();
            ArrayNode results = JSON.createArrayNode();
            isWritten = true;
            for (JsonNode one : asked.path("resources")) {
                ObjectNode result = results.addObject();
                result.set("Topic", one.get("Topic"));
                result.set("Partition", one.get("Partition"));
                try {
                    for (Future<RecordMetadata> future : sent.get(results.size() - 1)) {
                        long offset = future.get().offset();
                        if (!result.has("BaseOffset")) {
                            result.put("BaseOffset", offset);
                        }
                    }
                } catch (ExecutionException failed) {
                    isWritten = false;
                    result.remove("BaseOffset");
                    Adapter.show(failed.getCause(), result);
                }
            }
            return results;
        } finally {
            if (inTransaction && isWritten && !asked.path("abort").asBoolean()) {
                producer.commitTransaction();
            } else if (inTransaction) {
                producer.abortTransaction();
            }
        }
    }

    static ProducerRecord<byte[], byte[]> record(String topic, Integer partition, JsonNode record) {
        List<Header> headers = new ArrayList<>();
        for (JsonNode header : record.path("Headers")) {
            headers.add(new RecordHeader(header.path("Key").asText(), bytes(header.path("Value"))));
        }
        Long timestamp = record.hasNonNull("Timestamp") ? record.path("Timestamp").asLong() : null;
        return new ProducerRecord<>(topic, partition, timestamp, bytes(record.path("Key")), bytes(record.path("Value")), headers);
    }

    private ArrayNode consume(JsonNode asked) {
        KafkaConsumer<byte[], byte[]> consumer = consumer(asked);
        ArrayNode results = JSON.createArrayNode();
        Map<TopicPartition, ObjectNode> partitions = new LinkedHashMap<>();
        if (asked.hasNonNull("group")) {
            List<String> topics = new ArrayList<>();
            asked.path("resources").forEach(one -> topics.add(one.path("Topic").asText()));
            consumer.subscribe(topics);
        } else {
            Map<TopicPartition, Long> offsets = new LinkedHashMap<>();
            for (JsonNode one : asked.path("resources")) {
                TopicPartition partition = new TopicPartition(one.path("Topic").asText(), one.path("Partition").asInt());
                offsets.put(partition, one.path("Offset").asLong());
                partitions.put(partition, result(results, partition));
            }
            consumer.assign(offsets.keySet());
            offsets.forEach(consumer::seek);
        }
        long left = asked.path("count").asLong(Long.MAX_VALUE);
        boolean hasRecords = false;
        long end = System.nanoTime() + limit.toNanos();
        try {
            for (long rest; left > 0 && (rest = end - System.nanoTime()) > 0; ) {
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofNanos(rest))) {
                    TopicPartition partition = new TopicPartition(record.topic(), record.partition());
                    ObjectNode result = partitions.computeIfAbsent(partition, unused -> result(results, partition));
                    show(record, ((ArrayNode) result.get("Records")).addObject());
                    hasRecords = true;
                    left--;
                }
            }
            if (hasRecords && asked.hasNonNull("group")) {
                consumer.commitSync();
            }
        } catch (KafkaException failed) {
            if (!hasRecords) {
                throw failed;
            }
            ObjectNode shown = JSON.createObjectNode();
            Adapter.show(failed, shown);
            partitions.values().forEach(result -> result.put("error", failed.toString()).setAll(shown.retain("ErrorCode")));
        } finally {
            consumer.unsubscribe();
        }
        return results;
    }

    private static ObjectNode result(ArrayNode results, TopicPartition partition) {
        ObjectNode result = results.addObject().put("Topic", partition.topic()).put("Partition", partition.partition());
        result.putArray("Records");
        return result;
    }

    static void show(ConsumerRecord<byte[], byte[]> record, ObjectNode shown) {
        shown.put("Offset", record.offset()).put("Timestamp", record.timestamp());
        shown.set("Key", text(record.key()));
        shown.set("Value", text(record.value()));
        ArrayNode headers = shown.putArray("Headers");
        record.headers().forEach(header -> headers.addObject().put("Key", header.key()).set("Value", text(header.value())));
    }

    private static byte[] bytes(JsonNode value) {
        if (value.isObject()) {
            return HexFormat.of().parseHex(value.path("hex").asText());
        }
        return value.isTextual() ? value.asText().getBytes(StandardCharsets.UTF_8) : null;
    }

    private static JsonNode text(byte[] value) {
        if (value == null) {
            return JSON.nullNode();
        }
        try {
            return JSON.getNodeFactory().textNode(StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(value)).toString());
        } catch (CharacterCodingException notText) {
            return JSON.createObjectNode().put("hex", HexFormat.of().formatHex(value));
        }
    }
}
