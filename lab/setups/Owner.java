import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.serialization.*;

/**
 * The owner of a broker. With `quota TYPE KEY=VALUE...` it sets a default quota. With `traffic` it keeps configs, old records, a group
 * and transactions in use. `records` is the same without dynamic configs, so the broker's file has to keep the old records.
 * When standard input ends, it prints a `harm:` line for each thing that somebody else changed.
 */
public class Owner {
    static final ConfigResource NODE = new ConfigResource(ConfigResource.Type.BROKER, "1");
    static final ConfigResource CLUSTER = new ConfigResource(ConfigResource.Type.BROKER, "");
    /** The first keeps the old records. The suite has cases about the other two keys. */
    static final Map<ConfigResource, Map<String, String>> CONFIGS = new HashMap<>(Map.of(
        NODE, Map.of("log.retention.ms", "-1", "log.flush.interval.ms", "123456"),
        CLUSTER, Map.of("log.cleaner.delete.retention.ms", "7654321", "message.max.bytes", "5000000")));
    static final TopicPartition ARCHIVE = new TopicPartition("archive", 0);
    /** This topic keeps its records by a config of its own. */
    static final TopicPartition LEDGER = new TopicPartition("ledger", 0);
    static final Set<String> HARM = new ConcurrentSkipListSet<>();
    static final AtomicBoolean OVER = new AtomicBoolean();
    static final AtomicLong COMMITTED = new AtomicLong();
    static final CountDownLatch WRITTEN = new CountDownLatch(1);

    public static void main(String[] arguments) throws Exception {
        String address = arguments[0];
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            List<Future<Void>> tasks = new ArrayList<>();
            ExecutorService threads = Executors.newCachedThreadPool();
            if (arguments[1].equals("quota")) {
                limit(admin, arguments[2], List.of(arguments).subList(3, arguments.length));
            } else {
                if (arguments[1].equals("records")) {
                    CONFIGS.clear();
                }
                prepare(admin, address);
                Set<String> configs = allConfigs(admin);
                tasks.add(threads.submit(() -> watch(admin, configs)));
                tasks.add(threads.submit(() -> write(address)));
                tasks.add(threads.submit(() -> read(address)));
            }
            System.out.println("ready");
            System.in.readAllBytes();
            OVER.set(true);
            for (Future<Void> task : tasks) {
                try {
                    task.get();
                } catch (ExecutionException error) {
                    HARM.add(error.getCause().toString());
                }
            }
            threads.shutdown();
        }
        HARM.forEach(line -> System.out.println("harm: " + line));
        System.out.println("done");
    }

    static void limit(Admin admin, String type, List<String> quotas) throws Exception {
        ClientQuotaEntity everybody = new ClientQuotaEntity(Collections.singletonMap(type, null));
        List<ClientQuotaAlteration.Op> rates = quotas.stream()
            .map(quota -> quota.split("="))
            .map(parts -> new ClientQuotaAlteration.Op(parts[0], Double.valueOf(parts[1])))
            .toList();
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(everybody, rates))).all().get();
    }

    static void set(Admin admin, ConfigResource resource, String name, String value) throws Exception {
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }

    static void prepare(Admin admin, String address) throws Exception {
        for (var resource : CONFIGS.entrySet()) {
            for (var config : resource.getValue().entrySet()) {
                set(admin, resource.getKey(), config.getKey(), config.getValue());
            }
        }
        while (!changed(admin).isEmpty()) {
            Thread.sleep(20);
        }
        NewTopic ledger = new NewTopic(LEDGER.topic(), 1, (short) 1).configs(Map.of("retention.ms", "-1"));
        admin.createTopics(List.of(ledger, new NewTopic(ARCHIVE.topic(), 1, (short) 1), new NewTopic("orders", 1, (short) 1))).all().get();
        long monthAgo = System.currentTimeMillis() - Duration.ofDays(30).toMillis();
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address), new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(ARCHIVE.topic(), 0, monthAgo, "key", "old")).get();
            producer.send(new ProducerRecord<>(LEDGER.topic(), 0, monthAgo - Duration.ofDays(1000).toMillis(), "key", "old")).get();
        }
    }

    /** The owner's configs that the node does not have in force. */
    static List<String> changed(Admin admin) throws Exception {
        Config described = admin.describeConfigs(List.of(NODE)).all().get().get(NODE);
        List<String> changed = new ArrayList<>();
        CONFIGS.values().forEach(configs -> configs.forEach((name, value) -> {
            if (!value.equals(described.get(name).value())) {
                changed.add(name + " was " + described.get(name).value() + " instead of " + value);
            }
        }));
        return changed;
    }

    /** Each config of the node and of the owner's topics, with its value. */
    static Set<String> allConfigs(Admin admin) throws Exception {
        List<ConfigResource> resources = List.of(NODE,
            new ConfigResource(ConfigResource.Type.TOPIC, ARCHIVE.topic()), new ConfigResource(ConfigResource.Type.TOPIC, LEDGER.topic()));
        Set<String> all = new HashSet<>();
        admin.describeConfigs(resources).all().get().forEach((resource, config) ->
            config.entries().forEach(entry -> all.add(entry.name() + "=" + entry.value() + " of " + resource.name())));
        return all;
    }

    static Void watch(Admin admin, Set<String> configs) throws Exception {
        do {
            Thread.sleep(100);
            Set<String> now = allConfigs(admin);
            configs.stream().filter(config -> !now.contains(config)).forEach(config -> HARM.add(config + " was changed"));
        } while (!OVER.get());
        for (TopicPartition partition : List.of(ARCHIVE, LEDGER)) {
            for (var end : Map.of(OffsetSpec.earliest(), 0L, OffsetSpec.latest(), 1L).entrySet()) {
                if (admin.listOffsets(Map.of(partition, end.getKey())).all().get().get(partition).offset() != end.getValue()) {
                    HARM.add("the old records of " + partition.topic() + " are gone");
                }
            }
        }
        return null;
    }

    static Void write(String address) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "transactional.id", "orders-writer");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            while (!OVER.get()) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("orders", Long.toString(COMMITTED.get())));
                Thread.sleep(100);
                producer.commitTransaction();
                COMMITTED.incrementAndGet();
            }
        } finally {
            WRITTEN.countDown();
        }
        return null;
    }

    static Void read(String address) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", "orders-reader",
            "isolation.level", "read_committed", "auto.offset.reset", "earliest", "enable.auto.commit", "false");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            long next = 0;
            while (WRITTEN.getCount() > 0 || next < COMMITTED.get()) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    if (!record.value().equals(Long.toString(next++))) {
                        throw new IllegalStateException("the group lost or repeated a record");
                    }
                    consumer.commitSync();
                }
            }
        }
        return null;
    }
}
