package conform;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;

/** The producers and consumers that live across requests. */
final class Sessions {
    /** A producer or a consumer. */
    interface Session {
        /** Does one operation, and adds its result to {@code value}. */
        void perform(String op, JsonNode asked, ObjectNode value) throws InterruptedException, ExecutionException;
    }

    private final Map<String, Session> sessions = new HashMap<>();

    static void declare(ArrayNode features) {
        List.of("producer", "idempotent", "transactions", "send_offsets", "delivery_timeout", "consumer", "seek",
            "read_committed", "group", "plain", "scram-sha-256", "scram-sha-512", "linger", "compression", "finish",
            "end_unflushed", "member_offsets", "pause", "position", "committed", "end_offset", "auto_commit", "pattern",
            "rack", "topics", "new_topics", "buffer", "commit_on_revoke").forEach(features::add);
        ConsumerSession.ASSIGNORS.keySet().forEach(features::add);
        if (ConsumerConfig.configNames().contains("group.protocol")) {
            features.add("consumer_protocol");
        }
    }

    boolean handles(String op, JsonNode asked) {
        return op.equals("open") || sessions.containsKey(asked.path("client").asText(null));
    }

    ObjectNode answer(String op, JsonNode asked) {
        ObjectNode answer = JsonNodeFactory.instance.objectNode();
        String name = asked.path("client").asText();
        try {
            // A repeated `open` finds its producer, and initializes the transactions again.
            Session session = op.equals("close") ? sessions.remove(name) : sessions.computeIfAbsent(name, unused -> create(asked));
            ObjectNode value = answer.objectNode();
            session.perform(op, asked, value);
            answer.set("value", value);
        } catch (UnsupportedOperationException none) {
            answer.put("unsupported", none.getMessage());
        } catch (Exception failed) {
            show(failed, answer);
            if (failed instanceof RetriableException) {
                answer.put("retriable", true);
            }
        } catch (Error thrown) {
            answer.put("panic", thrown.toString());
        }
        return answer;
    }

    private Session create(JsonNode asked) {
        Map<String, Object> settings = Adapter.access(asked);
        copy(asked, "request_timeout_ms", settings, "request.timeout.ms");
        copy(asked, "metadata_age_ms", settings, "metadata.max.age.ms");
        boolean isProducer = asked.path("kind").asText().equals("producer");
        return isProducer ? new ProducerSession(asked, settings, this::member) : new ConsumerSession(asked, settings);
    }

    private ConsumerGroupMetadata member(String name) {
        if (sessions.get(name) instanceof ConsumerSession consumer && consumer.groupMetadata() != null) {
            return consumer.groupMetadata();
        }
        throw new UnsupportedOperationException(name + " is no member that has returned records");
    }

    /** Sets {@code setting} if the request has {@code key}. */
    static void copy(JsonNode asked, String key, Map<String, Object> settings, String setting) {
        if (asked.hasNonNull(key)) {
            settings.put(setting, asked.path(key).asText());
        }
    }

    static TopicPartition partition(JsonNode one) {
        return new TopicPartition(one.path("Topic").asText(), one.path("Partition").asInt());
    }

    /** Shows an exception with its causes: a producer in an error state wraps the broker's error. */
    static void show(Throwable failed, ObjectNode shown) {
        StringBuilder text = new StringBuilder();
        for (Throwable cause = failed; cause != null; cause = cause.getCause()) {
            text.append(cause == failed ? "" : "; caused by ").append(cause);
            ObjectNode result = shown.objectNode();
            Adapter.show(cause, result);
            // The library maps each exception without a code of its own to -1.
            if (!shown.has("code") && result.path("ErrorCode").asInt() > 0) {
                shown.set("code", result.get("ErrorCode"));
            }
        }
        shown.put("error", text.toString());
    }
}
