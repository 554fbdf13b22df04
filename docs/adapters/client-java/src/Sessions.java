import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Producers and consumers that stay open between requests. docs/session-protocol.md defines each operation.
 *
 * <p>To add a feature, write what its FEATURE comments name, and declare it in FEATURES. Add no waiting or retry of your own.
 */
class Sessions {
    static final List<String> FEATURES = List.of("producer", "consumer");
    static final Map<String, Session> SESSIONS = new HashMap<>();

    /** The client has no such operation. */
    @SuppressWarnings("serial")
    static class Unsupported extends Exception {}

    interface Session {
        Map<String, ?> call(String op, JsonNode ask) throws Exception;

        void close() throws Exception;
    }

    static class ProducerSession implements Session {
        final ExampleClient.Producer client;
        final List<CompletableFuture<Object>> sent = new ArrayList<>();

        ProducerSession(JsonNode settings) {
            // Wait for all replicas. Pass metadata_age_ms, if your client has it.
            // FEATURE idempotent, compression: the setting of that name
            // FEATURE delivery_timeout, linger: delivery_timeout_ms, linger_ms
            // FEATURE transactions: transactional_id; also initialize the transactions
            // FEATURE plain, scram-sha-256, scram-sha-512: sasl
            client = new ExampleClient.Producer(cluster(settings));
        }

        @Override
        public Map<String, ?> call(String op, JsonNode ask) throws Exception {
            switch (op) {
                case "send":
                    ask.get("records").forEach(this::send);
                    return Map.of();
                case "flush":
                    client.flush();
                    return takeResults();
                // FEATURE finish: close in order, and then take the results
                // FEATURE transactions, end_unflushed: begin, commit_transaction, abort_transaction
                // FEATURE send_offsets: send_offsets
                // FEATURE member_offsets: send_offsets with the group metadata of the session that `consumer` names
                default:
                    throw new Unsupported();
            }
        }

        void send(JsonNode asked) {
            var result = new CompletableFuture<Object>();
            sent.add(result);
            var headers = new ArrayList<ExampleClient.Header>();
            for (JsonNode header : asked.path("Headers")) {
                headers.add(new ExampleClient.Header(toBytes(header.get("Key")), toBytes(header.get("Value"))));
            }
            // Without Partition, let your client's partitioner choose.
            var record = new ExampleClient.Record(place(asked), toBytes(asked.get("Key")), toBytes(asked.get("Value")), headers);
            try {
                client.send(record, (at, error) ->
                    result.complete(error != null ? failure(error) : Map.of("Partition", at.partition(), "Offset", at.offset())));
            } catch (RuntimeException error) {
                result.complete(failure(error));
            }
        }

        Map<String, ?> takeResults() {
            var results = sent.stream().map(result -> result.getNow(Map.of("pending", true))).toList();
            sent.clear();
            return Map.of("Sent", results);
        }

        @Override
        public void close() {
            client.close();
        }
    }

    static class ConsumerSession implements Session {
        final ExampleClient.Consumer client;

        ConsumerSession(JsonNode settings) {
            // Turn automatic commits off, and reset to the first record. Pass metadata_age_ms, if your client has it.
            // FEATURE read_committed, rack: the setting of that name
            // FEATURE group, consumer_protocol: group, protocol, session_timeout_ms, heartbeat_ms, rebalance_timeout_ms
            // FEATURE auto_commit: auto_commit_ms
            // FEATURE plain, scram-sha-256, scram-sha-512: sasl
            client = new ExampleClient.Consumer(cluster(settings));
        }

        @Override
        public Map<String, ?> call(String op, JsonNode ask) throws Exception {
            switch (op) {
                case "assign":
                    ask.get("partitions").forEach(one -> client.assign(place(one)));
                    return Map.of();
                case "poll":
                    return poll(ask.get("timeout_ms").asInt());
                // FEATURE group, pattern: subscribe, commit; also Rebalances in a poll
                // FEATURE pause: pause, resume
                // FEATURE seek, position, committed, end_offset: the operation of that name
                default:
                    throw new Unsupported();
            }
        }

        Map<String, ?> poll(int timeoutMs) {
            try {
                return Map.of("Records", client.poll(timeoutMs).stream().map(Sessions::show).toList());
            } catch (Exception error) {
                return Map.of("Errors", List.of(failure(error)));
            }
        }

        @Override
        public void close() {
            client.close();
        }
    }

    static Map<String, ?> answer(JsonNode ask) {
        try {
            return Map.of("value", dispatch(ask.get("op").asText(), ask.path("client").asText(), ask));
        } catch (Unsupported error) {
            return Map.of("unsupported", "no such operation");
        } catch (Exception error) {
            return failure(error);
        }
    }

    static Map<String, ?> dispatch(String op, String name, JsonNode ask) throws Exception {
        switch (op) {
            case "open":
                SESSIONS.put(name, ask.get("kind").asText().equals("producer") ? new ProducerSession(ask) : new ConsumerSession(ask));
                return Map.of();
            case "close": // it also follows an open that failed
                if (SESSIONS.containsKey(name)) SESSIONS.remove(name).close();
                return Map.of();
            default:
                if (!SESSIONS.containsKey(name)) throw new Unsupported();
                return SESSIONS.get(name).call(op, ask);
        }
    }

    /** Add "retriable": true if your client tells the application to repeat the call. */
    static Map<String, ?> failure(Exception error) {
        if (error instanceof ExampleClient.BrokerError refusal) return Map.of("error", error.getMessage(), "code", refusal.code);
        return Map.of("error", error.toString());
    }

    static ExampleClient.Cluster cluster(JsonNode settings) {
        return new ExampleClient.Cluster(settings.get("bootstrap").asText(), settings.path("request_timeout_ms").asInt(30_000));
    }

    static ExampleClient.Place place(JsonNode asked) {
        return new ExampleClient.Place(asked.get("Topic").asText(), asked.path("Partition").asInt(), asked.path("Offset").asLong());
    }

    static Map<String, ?> show(ExampleClient.Record record) {
        var at = record.place();
        var shown = new HashMap<String, Object>(Map.of("Topic", at.topic(), "Partition", at.partition(), "Offset", at.offset()));
        shown.put("Key", toJson(record.key()));
        shown.put("Value", toJson(record.value()));
        return shown;
    }

    static byte[] toBytes(JsonNode text) {
        return text.isNull() ? null : text.asText().getBytes(StandardCharsets.UTF_8);
    }

    static Object toJson(byte[] data) {
        if (data == null) return null;
        var text = new String(data, StandardCharsets.UTF_8);
        return Arrays.equals(text.getBytes(StandardCharsets.UTF_8), data) ? text : Map.of("hex", HexFormat.of().formatHex(data));
    }
}
