import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A plain application on the Java client. lab/proofs/prove.py describes its settings and its output. */
public final class Application {
    private static final String WORK = System.getenv("WORK");
    private static final String NAME = System.getenv("NAME");
    private static final long SEND_GAP_MS = Long.parseLong(System.getenv().getOrDefault("SEND_GAP_MS", "0"));
    private static final long LAST_GAP_MS = Long.parseLong(System.getenv().getOrDefault("LAST_GAP_MS", "0"));
    private static final long POLL_GAP_MS = Long.parseLong(System.getenv().getOrDefault("POLL_GAP_MS", "0"));
    private static final String END_AFTER_MS = System.getenv("END_AFTER_MS");
    private static final Map<String, Object> SETTINGS = new HashMap<>();
    private static boolean hasUncommitted;
    private static int round;

    private interface Action {
        void run() throws Exception;
    }

    public static void main(String[] arguments) {
        Map.of("SERVERS", "bootstrap.servers", "REQUEST_MS", "request.timeout.ms", "METADATA_MS", "metadata.max.age.ms",
                "DELIVERY_MS", "delivery.timeout.ms", "RACK", "client.rack")
                .forEach((key, name) -> SETTINGS.computeIfAbsent(name, any -> System.getenv(key)));
        String mechanism = System.getenv("MECHANISM");
        if (mechanism != null) {
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            SETTINGS.putAll(Map.of("security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", mechanism, "sasl.jaas.config",
                    "org.apache.kafka.common.security." + module + " required username=proof password=proof;"));
        }
        boolean consumes = List.of("consumer", "group", "new-group", "copy", "new-copy").contains(WORK);
        tries("open", consumes ? Application::consume : Application::produce);
    }

    private static boolean tries(String call, Action action) {
        try {
            action.run();
            return true;
        } catch (Exception error) {
            System.out.println("error " + call + " " + error);
            return false;
        }
    }

    private static void send(KafkaProducer<String, String> producer) throws Exception {
        List<Future<?>> sent = new ArrayList<>();
        for (int partition = 0; partition < 2; partition++) {
            Thread.sleep(partition * SEND_GAP_MS);
            for (int left = Integer.parseInt(System.getenv("RECORDS")) / 2; left > 0; left--) {
                Thread.sleep(partition == 1 && left == 1 ? LAST_GAP_MS : 0);
                sent.add(producer.send(new ProducerRecord<>(NAME, partition, null, "round" + round)));
            }
        }
        if (END_AFTER_MS != null) {
            Thread.sleep(Long.parseLong(END_AFTER_MS));
            return;
        }
        producer.flush();
        for (Future<?> one : sent) {
            one.get();
        }
    }

    // The constructor is the only way to name a group without joining it.
    @SuppressWarnings("removal")
    private static void sendOffsets(KafkaProducer<String, String> producer) {
        producer.sendOffsetsToTransaction(Map.of(new TopicPartition(NAME, 0), new OffsetAndMetadata(1)), new ConsumerGroupMetadata(NAME));
    }

    private static void produce() throws InterruptedException {
        boolean isTransactional = List.of("commit", "abort", "offsets").contains(WORK);
        if (isTransactional) {
            SETTINGS.put("transactional.id", NAME);
        }
        var producer = new KafkaProducer<>(SETTINGS, new StringSerializer(), new StringSerializer());
        if (isTransactional) {
            producer.initTransactions();
        }
        while (!isTransactional || tries("begin", producer::beginTransaction)) {
            boolean isFine = tries("send", () -> send(producer))
                    && (!WORK.equals("offsets") || tries("send_offsets", () -> sendOffsets(producer)));
            boolean hasEnded = !isTransactional
                    || isFine && !(WORK.equals("abort") && round % 2 == 1) && tries("commit_transaction", producer::commitTransaction);
            if (!hasEnded && !tries("abort_transaction", producer::abortTransaction)) {
                return;
            }
            System.out.println("round");
            round++;
            Thread.sleep(300);
        }
    }

    private static Action inTransaction(KafkaConsumer<String, String> consumer) {
        SETTINGS.put("transactional.id", NAME);
        var producer = new KafkaProducer<>(SETTINGS, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return () -> {
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            consumer.assignment().forEach(partition -> offsets.put(partition, new OffsetAndMetadata(consumer.position(partition))));
            producer.beginTransaction();
            if (tries("send_offsets", () -> producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata()))) {
                producer.commitTransaction();
            } else {
                producer.abortTransaction();
            }
        };
    }

    private static void consume() throws InterruptedException {
        SETTINGS.putAll(Map.of("enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        if (WORK.equals("group") || WORK.equals("copy")) {
            SETTINGS.putAll(Map.of("group.id", NAME, "session.timeout.ms", 6000, "max.poll.interval.ms", 6000, "heartbeat.interval.ms", 300));
        } else if (WORK.startsWith("new-")) {
            SETTINGS.putAll(Map.of("group.id", NAME, "group.protocol", "consumer"));
        }
        if (System.getenv("ASSIGNOR") != null) {
            var names = Map.of("range", "Range", "roundrobin", "RoundRobin", "sticky", "Sticky", "cooperative_sticky", "CooperativeSticky");
            SETTINGS.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer." + names.get(System.getenv("ASSIGNOR")) + "Assignor");
        }
        var consumer = new KafkaConsumer<>(SETTINGS, new StringDeserializer(), new StringDeserializer());
        if (WORK.equals("consumer")) {
            consumer.assign(List.of(new TopicPartition(NAME, 0), new TopicPartition(NAME, 1)));
            consumer.assignment().forEach(partition -> consumer.seek(partition, 0));
        } else if (System.getenv("PATTERN") != null) {
            consumer.subscribe(Pattern.compile(NAME + "(-.*)?"));
        } else {
            consumer.subscribe(List.of(NAME));
        }
        Action poll = () -> consumer.poll(Duration.ofMillis(200)).forEach(record -> {
            System.out.println("record " + record.partition() + " " + record.value());
            hasUncommitted = !WORK.equals("consumer");
        });
        Action commit = WORK.endsWith("copy") ? inTransaction(consumer) : consumer::commitSync;
        while (true) {
            if (!tries("poll", poll)) {
                Thread.sleep(200);
            }
            hasUncommitted = hasUncommitted && !tries("commit", commit);
            Thread.sleep(POLL_GAP_MS);
        }
    }
}
