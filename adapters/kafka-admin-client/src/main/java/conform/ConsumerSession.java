package conform;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.clients.consumer.StickyAssignor;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** A KafkaConsumer that lives across requests. */
final class ConsumerSession implements Sessions.Session, ConsumerRebalanceListener {
    static final Map<String, Class<?>> ASSIGNORS = Map.of(
        "range", RangeAssignor.class, "roundrobin", RoundRobinAssignor.class, "sticky", StickyAssignor.class,
        "cooperative_sticky", CooperativeStickyAssignor.class);

    private final KafkaConsumer<byte[], byte[]> consumer;
    /** What the listener was told since the last poll. The consumer calls it in the application's thread. */
    private final ArrayNode rebalances = JsonNodeFactory.instance.arrayNode();
    private final boolean hasGroup;
    private final Duration revokeTime;
    private ConsumerGroupMetadata groupMetadata;

    ConsumerSession(JsonNode asked, Map<String, Object> settings) {
        hasGroup = asked.hasNonNull("group");
        revokeTime = Duration.ofMillis(asked.path("revoke_ms").asLong());
        settings.put("enable.auto.commit", asked.hasNonNull("auto_commit_ms"));
        Sessions.copy(asked, "auto_commit_ms", settings, "auto.commit.interval.ms");
        Sessions.copy(asked, "rack", settings, "client.rack");
        settings.put("auto.offset.reset", "earliest");
        if (asked.hasNonNull("request_timeout_ms")) {
            int usual = (Integer) ConsumerConfig.configDef().defaultValues().get("fetch.max.wait.ms");
            settings.put("fetch.max.wait.ms", Math.min(usual, asked.path("request_timeout_ms").asInt() / 2));
        }
        if (asked.hasNonNull("read_committed")) {
            settings.put("isolation.level", asked.path("read_committed").asBoolean() ? "read_committed" : "read_uncommitted");
        }
        Sessions.copy(asked, "group", settings, "group.id");
        Sessions.copy(asked, "protocol", settings, "group.protocol");
        Sessions.copy(asked, "rebalance_timeout_ms", settings, "max.poll.interval.ms");
        if (asked.hasNonNull("assignor")) {
            settings.put("partition.assignment.strategy", ASSIGNORS.get(asked.path("assignor").asText()).getName());
        }
        // In the protocol of KIP-848 the broker has these settings, and the consumer rejects them.
        if (!asked.path("protocol").asText().equals("consumer")) {
            Sessions.copy(asked, "session_timeout_ms", settings, "session.timeout.ms");
            Sessions.copy(asked, "heartbeat_ms", settings, "heartbeat.interval.ms");
        }
        consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    @Override
    public void perform(String op, JsonNode asked, ObjectNode value) {
        switch (op) {
            case "open" -> { }
            case "assign" -> {
                Map<TopicPartition, Long> offsets = new LinkedHashMap<>();
                asked.path("partitions").forEach(one -> offsets.put(Sessions.partition(one), one.path("Offset").asLong()));
                consumer.assign(offsets.keySet());
                offsets.forEach(consumer::seek);
            }
            case "subscribe" -> subscribe(asked);
            case "poll" -> poll(Duration.ofMillis(asked.path("timeout_ms").asLong()), value);
            case "seek" -> consumer.seek(Sessions.partition(asked), asked.path("Offset").asLong());
            case "commit" -> consumer.commitSync();
            case "pause" -> consumer.pause(Set.of(Sessions.partition(asked)));
            case "resume" -> consumer.resume(Set.of(Sessions.partition(asked)));
            case "position" -> value.put("Offset", consumer.position(Sessions.partition(asked)));
            case "committed" -> value.put("Offset", committed(Sessions.partition(asked)));
            case "end_offset" -> value.put("Offset", endOffset(Sessions.partition(asked)));
            case "close" -> consumer.close();
            default -> throw new UnsupportedOperationException("a consumer has no operation " + op);
        }
    }

    /** As it was after the last poll that returned records, or null. */
    ConsumerGroupMetadata groupMetadata() {
        return groupMetadata;
    }

    private void subscribe(JsonNode asked) {
        if (asked.hasNonNull("pattern")) {
            consumer.subscribe(Pattern.compile(asked.path("pattern").asText()), this);
        } else {
            List<String> topics = new ArrayList<>();
            asked.path("topics").forEach(topic -> topics.add(topic.asText()));
            consumer.subscribe(topics, this);
        }
    }

    private Long committed(TopicPartition partition) {
        OffsetAndMetadata found = consumer.committed(Set.of(partition)).get(partition);
        return found == null ? null : found.offset();
    }

    private Long endOffset(TopicPartition partition) {
        return consumer.endOffsets(Set.of(partition)).get(partition);
    }

    private void poll(Duration timeout, ObjectNode value) {
        ArrayNode records = value.putArray("Records");
        try {
            for (ConsumerRecord<byte[], byte[]> record : consumer.poll(timeout)) {
                Records.show(record, records.addObject().put("Topic", record.topic()).put("Partition", record.partition()));
            }
        } catch (RuntimeException failed) {
            Sessions.show(failed, value.putArray("Errors").addObject());
        }
        if (hasGroup && !records.isEmpty()) {
            groupMetadata = consumer.groupMetadata();
        }
        if (!rebalances.isEmpty()) {
            value.putArray("Rebalances").addAll(rebalances);
            rebalances.removeAll();
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        note("assigned", partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        note("revoked", partitions);
        LockSupport.parkNanos(revokeTime.toNanos());
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        note("lost", partitions);
    }

    private void note(String change, Collection<TopicPartition> partitions) {
        ArrayNode shown = rebalances.addObject().putArray(change);
        partitions.forEach(one -> shown.addObject().put("Topic", one.topic()).put("Partition", one.partition()));
    }
}
