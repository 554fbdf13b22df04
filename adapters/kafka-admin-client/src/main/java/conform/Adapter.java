package conform;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigsOptions;
import org.apache.kafka.clients.admin.AlterConfigsResult;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ConsumerGroupListing;
import org.apache.kafka.clients.admin.CreatePartitionsOptions;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.CreateTopicsResult;
import org.apache.kafka.clients.admin.DeleteTopicsOptions;
import org.apache.kafka.clients.admin.DescribeConfigsOptions;
import org.apache.kafka.clients.admin.ListConsumerGroupsOptions;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.TopicListing;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.DisconnectException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.protocol.Errors;

/** Speaks the adapter protocol for the clients of kafka-clients. */
public final class Adapter {
    private static final ObjectMapper JSON = new ObjectMapper();
    /** The constants of the library in the order of their numbers on the wire. */
    private static final List<String> SOURCES = List.of("UNKNOWN", "DYNAMIC_TOPIC_CONFIG", "DYNAMIC_BROKER_CONFIG",
        "DYNAMIC_DEFAULT_BROKER_CONFIG", "STATIC_BROKER_CONFIG", "DEFAULT_CONFIG", "DYNAMIC_BROKER_LOGGER_CONFIG",
        "DYNAMIC_CLIENT_METRICS_CONFIG", "DYNAMIC_GROUP_CONFIG");
    private static final List<String> TYPES =
        List.of("UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD");

    /** The clients that outlive their operation. */
    private final Map<String, Admin> clients = new HashMap<>();
    private final Map<String, Records> ofRecords = new HashMap<>();
    private final Sessions sessions = new Sessions();

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        Adapter adapter = new Adapter();
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode asked = JSON.readTree(line);
            String op = asked.path("op").asText();
            if (op.equals("stop")) {
                System.exit(0);
            } else if (op.equals("start") && asked.path("protocol").asInt() != 1) {
                System.err.println("expected protocol 1, got " + asked.path("protocol"));
                System.exit(2);
            }
            out.println(op.equals("start") ? handshake() : adapter.answer(op, asked).set("id", asked.get("id")));
        }
        System.exit(0);
    }

    private static ObjectNode handshake() throws IOException {
        Properties release = new Properties();
        try (InputStream text = Admin.class.getResourceAsStream("/kafka/kafka-version.properties")) {
            release.load(text);
        }
        ObjectNode answer = JSON.createObjectNode().put("protocol", 1).put("peer", "kafka-admin-client");
        answer.put("version", release.getProperty("version")).put("language", "java");
        ObjectNode operations = answer.putObject("operations");
        operations.putObject("describe_configs").put("synonyms", true).put("documentation", true);
        operations.putObject("incremental_alter_configs").put("validate_only", true);
        operations.putObject("create_topics").put("validate_only", true).putArray("shows").add("ErrorMessage");
        operations.putObject("delete_topics").putArray("shows").add("ErrorMessage");
        operations.putObject("create_partitions").put("validate_only", true).putArray("shows").add("ErrorMessage");
        operations.putObject("list_topics").put("plain", true).put("scram-sha-256", true).put("scram-sha-512", true)
            .put("tls", true).putArray("shows").add("TopicId").add("IsInternal");
        operations.putObject("list_groups").putArray("shows");
        operations.putObject("delete_groups").putArray("shows");
        operations.putObject("list_offsets").putArray("shows").add("Offset").add("Timestamp").add("LeaderEpoch");
        ObjectNode produce = operations.putObject("produce");
        for (String option : List.of("gzip", "snappy", "lz4", "zstd", "idempotent", "transactional", "headers", "timestamps")) {
            produce.put(option, true);
        }
        operations.putObject("consume").put("read_committed", true).put("group", true)
            .putArray("shows").add("Timestamp").add("Headers");
        if (hasAlterConfigs()) {
            operations.putObject("alter_configs").put("validate_only", true);
        }
        Sessions.declare(answer.putArray("sessions"));
        return answer;
    }

    /** Kafka 4.0 removed it. */
    private static boolean hasAlterConfigs() {
        for (var method : Admin.class.getMethods()) {
            if (method.getName().equals("alterConfigs")) {
                return true;
            }
        }
        return false;
    }

    /** The calls, and the field of the response that has their results. */
    private static final Map<String, String> RESULTS = Map.of("list_topics", "Topics", "list_groups", "Groups", "list_offsets", "Responses", "describe_configs", "Results", "alter_configs", "Responses",
        "incremental_alter_configs", "Responses", "create_topics", "Topics", "delete_topics", "Responses", "create_partitions", "Results", "delete_groups", "Results");

    private ObjectNode answer(String op, JsonNode asked) {
        if (sessions.handles(op, asked)) {
            return sessions.answer(op, asked);
        }
        ObjectNode answer = JSON.createObjectNode();
        String name = asked.path("client").asText(null);
        try {
            if (op.equals("close")) {
                for (AutoCloseable client : new AutoCloseable[] {clients.remove(name), ofRecords.remove(name)}) {
                    if (client != null) {
                        client.close();
                    }
                }
                answer.putObject("value");
            } else if (op.equals("produce") || op.equals("consume")) {
                Records records = name == null ? new Records() : ofRecords.computeIfAbsent(name, unused -> new Records());
                try {
                    answer.set("value", records.perform(asked));
                } catch (KafkaException failed) {
                    fail(failed, answer);
                } finally {
                    if (name == null) {
                        records.close();
                    }
                }
            } else if (!RESULTS.containsKey(op)) {
                answer.put("unsupported", "no operation " + op);
            } else if (name != null) {
                call(clients.computeIfAbsent(name, unused -> connect(asked)), op, asked, answer);
            } else {
                try (Admin admin = connect(asked)) {
                    call(admin, op, asked, answer);
                }
            }
        } catch (UnsupportedOperationException none) {
            answer.put("unsupported", none.getMessage());
        } catch (Throwable thrown) {
            // If the call itself throws, nothing was sent.
            Throwable cause = thrown instanceof InvocationTargetException ? thrown.getCause() : thrown;
            answer.removeAll();
            answer.put(cause instanceof Error ? "panic" : "refused", cause.toString());
        }
        return answer;
    }

    private static Admin connect(JsonNode asked) {
        Map<String, Object> settings = settings(asked);
        settings.put("default.api.timeout.ms", settings.get("request.timeout.ms"));
        return Admin.create(settings);
    }

    /** The settings that the clients of all operations share. */
    static Map<String, Object> settings(JsonNode asked) {
        Map<String, Object> settings = access(asked);
        settings.put("request.timeout.ms", asked.path("timeout_ms").asInt(5000));
        return settings;
    }

    /** Where a client connects, and how it logs in. */
    static Map<String, Object> access(JsonNode asked) {
        Map<String, Object> settings = new HashMap<>();
        settings.put("bootstrap.servers", asked.path("bootstrap").asText());
        settings.put("security.protocol", (asked.has("sasl") ? "SASL_" : "") + (asked.has("tls") ? "SSL" : "PLAINTEXT"));
        if (asked.has("sasl")) {
            String mechanism = asked.path("sasl").path("mechanism").asText();
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            settings.put("sasl.mechanism", mechanism);
            settings.put("sasl.jaas.config", "org.apache.kafka.common.security." + module + " required username="
                + quoted(asked.path("sasl").path("user")) + " password=" + quoted(asked.path("sasl").path("password")) + ";");
        }
        if (asked.has("tls")) {
            settings.put("ssl.truststore.type", "PEM");
            settings.put("ssl.truststore.location", asked.path("tls").path("ca").asText());
        }
        return settings;
    }

    private static String quoted(JsonNode text) {
        return '"' + text.asText().replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }

    private static void deleteGroups(Admin admin, JsonNode asked, ArrayNode results) throws InterruptedException {
        List<String> names = asked.path("resources").findValuesAsText("GroupId");
        Map<String, KafkaFuture<Void>> futures = admin.deleteConsumerGroups(names).deletedGroups();
        for (String name : names) {
            ObjectNode result = results.addObject().put("GroupId", name);
            try {
                futures.get(name).get();
                result.put("ErrorCode", 0);
            } catch (ExecutionException failed) {
                show(failed.getCause(), result);
                result.remove("ErrorMessage");
            }
        }
    }

    private static void call(Admin admin, String op, JsonNode asked, ObjectNode answer)
        throws ReflectiveOperationException, InterruptedException {
        ArrayNode results = JSON.createArrayNode();
        if (op.equals("list_offsets")) {
            offsets(admin, asked, results);
        } else if (op.startsWith("list_")) {
            try {
                list(admin, op, asked.path("timeout_ms").asInt(5000), results);
            } catch (ExecutionException failed) {
                fail(failed.getCause(), answer);
                return;
            }
        } else if (op.equals("delete_groups")) {
            deleteGroups(admin, asked, results);
        } else if (op.endsWith("_topics") || op.equals("create_partitions")) {
            topics(admin, op, asked, results);
        } else {
            configs(admin, op, asked, results);
        }
        int refused = 0;
        for (JsonNode result : results) {
            refused += result.path("error").asText().startsWith(UnsupportedVersionException.class.getName()) ? 1 : 0;
        }
        if (refused == results.size() && refused > 0) {
            answer.put("refused", results.get(0).path("error").asText());
            return;
        }
        answer.putObject("value").set(RESULTS.get(op), results);
    }

    private static void list(Admin admin, String op, int time, ArrayNode results) throws ExecutionException, InterruptedException {
        if (op.equals("list_topics")) {
            ListTopicsOptions options = new ListTopicsOptions().timeoutMs(time).listInternal(true);
            for (TopicListing topic : admin.listTopics(options).listings().get()) {
                results.addObject().put("Name", topic.name()).put("IsInternal", topic.isInternal()).put("TopicId", text(topic.topicId()));
            }
            return;
        }
        for (ConsumerGroupListing group : admin.listConsumerGroups(new ListConsumerGroupsOptions().timeoutMs(time)).all().get()) {
            ObjectNode shown = results.addObject().put("GroupId", group.groupId());
            group.state().map(Object::toString).filter(state -> !state.equals("Unknown")).ifPresent(state -> shown.put("GroupState", state));
        }
    }

    private static void offsets(Admin admin, JsonNode asked, ArrayNode results) throws InterruptedException {
        Map<TopicPartition, OffsetSpec> specs = new LinkedHashMap<>();
        for (JsonNode one : asked.path("resources")) {
            specs.put(new TopicPartition(one.path("Topic").asText(), one.path("Partition").asInt()), spec(one.path("Timestamp").asLong()));
        }
        var shown = admin.listOffsets(specs, new ListOffsetsOptions().timeoutMs(asked.path("timeout_ms").asInt(5000)));
        for (TopicPartition partition : specs.keySet()) {
            ObjectNode result = results.addObject().put("Topic", partition.topic()).put("Partition", partition.partition());
            try {
                var found = shown.partitionResult(partition).get();
                result.put("Offset", found.offset()).put("Timestamp", found.timestamp()).put("LeaderEpoch", found.leaderEpoch().orElse(-1));
            } catch (ExecutionException failed) {
                show(failed.getCause(), result);
            }
        }
    }

    private static OffsetSpec spec(long timestamp) {
        if (timestamp >= 0) {
            return OffsetSpec.forTimestamp(timestamp);
        }
        return switch ((int) timestamp) {
            case -1 -> OffsetSpec.latest();
            case -2 -> OffsetSpec.earliest();
            case -3 -> OffsetSpec.maxTimestamp();
            case -4 -> tieredSpec("earliestLocal");
            case -5 -> tieredSpec("latestTiered");
            default -> throw new UnsupportedOperationException("no such offset");
        };
    }

    /** Releases before 3.9 lack these, and the back-test builds one. */
    private static OffsetSpec tieredSpec(String name) {
        try {
            return (OffsetSpec) OffsetSpec.class.getMethod(name).invoke(null);
        } catch (ReflectiveOperationException lacking) {
            throw new UnsupportedOperationException("no such offset", lacking);
        }
    }

    private static String text(Uuid id) {
        return new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits()).toString();
    }

    private static void topics(Admin admin, String op, JsonNode asked, ArrayNode results) throws InterruptedException {
        int time = asked.path("timeout_ms").asInt(5000);
        Map<String, NewTopic> topics = new LinkedHashMap<>();
        for (JsonNode topic : asked.path("resources")) {
            int partitions = topic.path("NumPartitions").asInt(-1);
            int replicas = topic.path("ReplicationFactor").asInt(-1);
            Map<String, String> configs = new HashMap<>();
            topic.path("Configs").forEach(config -> configs.put(config.path("Name").asText(), config.path("Value").asText(null)));
            NewTopic made = new NewTopic(topic.path("Name").asText(), partitions < 0 ? Optional.empty() : Optional.of(partitions),
                replicas < 0 ? Optional.empty() : Optional.of((short) replicas));
            topics.put(made.name(), configs.isEmpty() ? made : made.configs(configs));
        }
        CreateTopicsResult made = null;
        Map<String, KafkaFuture<Void>> futures;
        if (op.equals("create_topics")) {
            CreateTopicsOptions options =
                new CreateTopicsOptions().timeoutMs(time).validateOnly(asked.path("validate_only").asBoolean());
            made = admin.createTopics(topics.values(), options);
            futures = made.values();
        } else if (op.equals("create_partitions")) {
            Map<String, NewPartitions> totals = new LinkedHashMap<>();
            for (JsonNode topic : asked.path("resources")) {
                totals.put(topic.path("Name").asText(), NewPartitions.increaseTo(topic.path("Count").asInt()));
            }
            CreatePartitionsOptions options =
                new CreatePartitionsOptions().timeoutMs(time).validateOnly(asked.path("validate_only").asBoolean());
            futures = admin.createPartitions(totals, options).values();
        } else {
            futures = admin.deleteTopics(topics.keySet(), new DeleteTopicsOptions().timeoutMs(time)).topicNameValues();
        }
        for (String name : topics.keySet()) {
            ObjectNode result = results.addObject().put("Name", name);
            try {
                futures.get(name).get();
                result.put("ErrorCode", 0);
            } catch (ExecutionException failed) {
                show(failed.getCause(), result);
                continue;
            }
            try {
                if (made != null) {
                    result.put("NumPartitions", made.numPartitions(name).get());
                    result.put("ReplicationFactor", made.replicationFactor(name).get());
                    result.put("TopicId", text(made.topicId(name).get()));
                }
            } catch (ExecutionException older) {
                // At this version, the response does not include the topic's settings.
            }
        }
    }

    private static void configs(Admin admin, String op, JsonNode asked, ArrayNode results)
        throws ReflectiveOperationException, InterruptedException {
        int time = asked.path("timeout_ms").asInt(5000);
        Map<ConfigResource, JsonNode> resources = new LinkedHashMap<>();
        for (JsonNode resource : asked.path("resources")) {
            ConfigResource.Type type = ConfigResource.Type.forId((byte) resource.path("ResourceType").asInt());
            if (type == ConfigResource.Type.UNKNOWN) {
                throw new UnsupportedOperationException("no resource of type " + resource.path("ResourceType"));
            }
            resources.put(new ConfigResource(type, resource.path("ResourceName").asText()), resource);
        }
        Map<ConfigResource, ? extends KafkaFuture<?>> futures;
        if (op.equals("describe_configs")) {
            DescribeConfigsOptions options = new DescribeConfigsOptions().timeoutMs(time)
                .includeSynonyms(asked.path("synonyms").asBoolean()).includeDocumentation(asked.path("documentation").asBoolean());
            futures = admin.describeConfigs(resources.keySet(), options).values();
        } else {
            AlterConfigsOptions options =
                new AlterConfigsOptions().timeoutMs(time).validateOnly(asked.path("validate_only").asBoolean());
            futures = op.equals("alter_configs") ? alter(admin, resources, options) : alterSome(admin, resources, options);
        }
        for (var asking : resources.keySet()) {
            ObjectNode result = results.addObject().put("ResourceType", asking.type().id()).put("ResourceName", asking.name());
            try {
                Object came = futures.get(asking).get();
                result.put("ErrorCode", 0);
                if (came instanceof Config config) {
                    show(config, result.putArray("Configs"));
                }
            } catch (ExecutionException failed) {
                show(failed.getCause(), result);
            }
        }
    }

    private static Map<ConfigResource, KafkaFuture<Void>> alter(
        Admin admin, Map<ConfigResource, JsonNode> resources, AlterConfigsOptions options) throws ReflectiveOperationException {
        Map<ConfigResource, Config> configs = new LinkedHashMap<>();
        resources.forEach((resource, asked) -> {
            List<ConfigEntry> entries = new ArrayList<>();
            asked.path("Configs").forEach(config -> entries.add(entry(config)));
            configs.put(resource, new Config(entries));
        });
        var method = Admin.class.getMethod("alterConfigs", Map.class, AlterConfigsOptions.class);
        return ((AlterConfigsResult) method.invoke(admin, configs, options)).values();
    }

    private static Map<ConfigResource, KafkaFuture<Void>> alterSome(
        Admin admin, Map<ConfigResource, JsonNode> resources, AlterConfigsOptions options) {
        Map<ConfigResource, Collection<AlterConfigOp>> configs = new LinkedHashMap<>();
        resources.forEach((resource, asked) -> {
            List<AlterConfigOp> operations = new ArrayList<>();
            for (JsonNode config : asked.path("Configs")) {
                AlterConfigOp.OpType type = AlterConfigOp.OpType.forId((byte) config.path("ConfigOperation").asInt());
                operations.add(new AlterConfigOp(entry(config), type));
            }
            configs.put(resource, operations);
        });
        return admin.incrementalAlterConfigs(configs, options).values();
    }

    private static ConfigEntry entry(JsonNode config) {
        return new ConfigEntry(config.path("Name").asText(), config.path("Value").asText(null));
    }

    /** Fills in the reply for a call that failed as a whole. */
    private static void fail(Throwable cause, ObjectNode answer) {
        ObjectNode shown = JSON.createObjectNode();
        show(cause, shown);
        answer.put(cause instanceof UnsupportedVersionException ? "refused" : "error", cause.toString());
        if (shown.has("ErrorCode")) {
            answer.put("code", shown.path("ErrorCode").asInt());
        }
    }

    static void show(Throwable cause, ObjectNode result) {
        // A failed login has a cause if the client itself rejected the broker's certificate or password proof.
        boolean isLocal = cause instanceof TimeoutException || cause instanceof DisconnectException
            || cause instanceof UnsupportedVersionException || cause.getClass() == ApiException.class
            || cause instanceof AuthenticationException && cause.getCause() != null;
        if (isLocal || !(cause instanceof ApiException)) {
            result.put("error", cause.toString());
        } else {
            result.put("ErrorCode", Errors.forException(cause).code()).put("ErrorMessage", cause.getMessage());
        }
    }

    private static void show(Config config, ArrayNode entries) {
        for (ConfigEntry entry : config.entries()) {
            ObjectNode shown = entries.addObject().put("Name", entry.name()).put("Value", entry.value());
            shown.put("ReadOnly", entry.isReadOnly()).put("IsDefault", entry.isDefault()).put("IsSensitive", entry.isSensitive());
            shown.put("ConfigSource", SOURCES.indexOf(entry.source().name()));
            shown.put("ConfigType", TYPES.indexOf(entry.type().name())).put("Documentation", entry.documentation());
            ArrayNode synonyms = shown.putArray("Synonyms");
            for (ConfigEntry.ConfigSynonym synonym : entry.synonyms()) {
                synonyms.addObject().put("Name", synonym.name()).put("Value", synonym.value())
                    .put("Source", SOURCES.indexOf(synonym.source().name()));
            }
        }
    }
}
