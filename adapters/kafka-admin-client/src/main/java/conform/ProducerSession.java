package conform;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** A KafkaProducer that lives across requests. */
final class ProducerSession implements Sessions.Session {
    private final KafkaProducer<byte[], byte[]> producer;
    /** Calls send(), which blocks while the producer lacks a topic's metadata. */
    private final ExecutorService sender = Executors.newSingleThreadExecutor();
    /** The calls of send() since the last flush. */
    private final List<Future<Future<RecordMetadata>>> sent = new ArrayList<>();
    /** Finds the group metadata of a consumer by its name. */
    private final Function<String, ConsumerGroupMetadata> members;

    ProducerSession(JsonNode asked, Map<String, Object> settings, Function<String, ConsumerGroupMetadata> members) {
        this.members = members;
        settings.put("acks", "all");
        if (asked.path("idempotent").asBoolean()) {
            settings.put("enable.idempotence", true);
        }
        Sessions.copy(asked, "transactional_id", settings, "transactional.id");
        Sessions.copy(asked, "linger_ms", settings, "linger.ms");
        Sessions.copy(asked, "buffer_bytes", settings, "buffer.memory");
        Sessions.copy(asked, "compression", settings, "compression.type");
        Sessions.copy(asked, "delivery_timeout_ms", settings, "delivery.timeout.ms");
        // The delivery timeout starts only when send() returns.
        Sessions.copy(asked, "delivery_timeout_ms", settings, "max.block.ms");
        producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    @Override
    public void perform(String op, JsonNode asked, ObjectNode value) throws InterruptedException, ExecutionException {
        switch (op) {
            case "open" -> {
                if (asked.hasNonNull("transactional_id")) {
                    producer.initTransactions();
                }
            }
            case "send" -> asked.path("records").forEach(this::send);
            case "flush" -> {
                afterSends().flush();
                report(value.putArray("Sent"));
            }
            case "finish" -> {
                afterSends().close();
                report(value.putArray("Sent"));
            }
            case "begin" -> afterSends().beginTransaction();
            case "send_offsets" -> sendOffsets(asked);
            case "commit_transaction" -> afterSends().commitTransaction();
            case "abort_transaction" -> afterSends().abortTransaction();
            case "close" -> {
                sender.shutdownNow();
                producer.close(Duration.ZERO);
            }
            default -> throw new UnsupportedOperationException("a producer has no operation " + op);
        }
    }

    private void send(JsonNode from) {
        Integer partition = from.hasNonNull("Partition") ? from.path("Partition").asInt() : null;
        ProducerRecord<byte[], byte[]> record = Records.record(from.path("Topic").asText(), partition, from);
        sent.add(sender.submit(() -> {
            try {
                return producer.send(record);
            } catch (RuntimeException refused) {
                return CompletableFuture.failedFuture(refused);
            }
        }));
    }

    /** Returns the producer once it has been given all records, so that it sees the calls in the order of the requests. */
    private KafkaProducer<byte[], byte[]> afterSends() throws InterruptedException, ExecutionException {
        return sender.submit(() -> producer).get();
    }

    /** Shows the results that the records have now, and waits for none. */
    private void report(ArrayNode results) throws InterruptedException, ExecutionException {
        for (Future<Future<RecordMetadata>> call : sent) {
            ObjectNode result = results.addObject();
            Future<RecordMetadata> record = call.get();
            if (!record.isDone()) {
                result.put("pending", true);
                continue;
            }
            try {
                RecordMetadata written = record.get();
                result.put("Partition", written.partition());
                if (written.hasOffset()) {
                    result.put("Offset", written.offset());
                }
            } catch (ExecutionException failed) {
                Sessions.show(failed.getCause(), result);
            }
        }
        sent.clear();
    }

    // Only this constructor names a group without being its member.
    @SuppressWarnings("removal")
    private void sendOffsets(JsonNode asked) throws InterruptedException, ExecutionException {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (JsonNode one : asked.path("offsets")) {
            offsets.put(Sessions.partition(one), new OffsetAndMetadata(one.path("Offset").asLong()));
        }
        ConsumerGroupMetadata group = asked.hasNonNull("consumer")
            ? members.apply(asked.path("consumer").asText())
            : new ConsumerGroupMetadata(asked.path("group").asText());
        afterSends().sendOffsetsToTransaction(offsets, group);
    }
}
