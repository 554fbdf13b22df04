// Shows faults of Apache Kafka with its own client, without the suite (docs/apache-kafka.md).
// usage: java -cp 'JARS/*' Proof.java aborted-after-failover|hangs-after-a-kill|aborted-after-a-kill
// JARS is a folder with the jars of a broker.

import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

public class Proof {
    static final TopicPartition PARTITION = new TopicPartition("t", 0);
    static final List<Process> STARTED = new CopyOnWriteArrayList<>();
    /** The partition and the offset of each record whose commit or abort has succeeded. */
    static final Set<String> ENDED = ConcurrentHashMap.newKeySet();
    /** The ports of the controller, and of the nodes 1 and 2. */
    static final int[] PORTS = new int[3];
    static Path data;

    public static void main(String[] arguments) throws Exception {
        var sockets = new ArrayList<ServerSocket>();
        for (int at = 0; at < PORTS.length; at++) {
            sockets.add(takePort());
            PORTS[at] = sockets.get(at).getLocalPort();
        }
        for (var socket : sockets) socket.close();
        data = Files.createTempDirectory("kafka-proof");
        Runtime.getRuntime().addShutdownHook(new Thread(Proof::cleanUp));
        try {
            switch (arguments[0]) {
                case "aborted-after-failover" -> abortedAfterFailover();
                case "hangs-after-a-kill" -> hangsAfterAKill(true);
                case "aborted-after-a-kill" -> hangsAfterAKill(false);
                default -> throw new IllegalArgumentException("there is no proof " + arguments[0]);
            }
        } catch (KafkaException error) {
            // Most of these have no stack trace, and Java's launcher would fail on that.
            throw new IllegalStateException(error);
        }
    }

    /** Kills the only node while producers commit. The fault needs a kill between a commit and its markers. */
    static void hangsAfterAKill(boolean commits) throws Exception {
        var partitions = IntStream.range(0, 10).mapToObj(index -> new TopicPartition("t", index)).toList();
        Process broker = start(1);
        try (var admin = Admin.create(Map.of("bootstrap.servers", bootstrap()))) {
            admin.createTopics(List.of(new NewTopic("t", partitions.size(), (short) 1))).all().get();
            for (int kills = 0; kills < 12; kills++) {
                // Each new producer waits for the end of its predecessor's transaction.
                var producers = partitions.stream().map(partition -> producer(partition.toString())).toList();
                Thread.sleep(2000);
                var all = partitions.stream().collect(Collectors.toMap(one -> one, one -> OffsetSpec.latest()));
                var ends = admin.listOffsets(all).all().get();
                var stable = admin.listOffsets(all, new ListOffsetsOptions(IsolationLevel.READ_COMMITTED)).all().get();
                var hanging = partitions.stream()
                    .filter(one -> stable.get(one).offset() < ends.get(one).offset() && ENDED.contains(one + "@" + stable.get(one).offset()))
                    .toList();
                if (!hanging.isEmpty()) {
                    System.out.println("After " + kills + " kills, all transactions have ended, but one hangs in " + hanging);
                    for (var one : hanging) endNext(producers.get(one.partition()), !commits, one, stable.get(one).offset());
                    return;
                }
                partitions.forEach(one -> new Thread(() -> writeUntilClosed(producers.get(one.partition()), commits, one)).start());
                Thread.sleep(3000);
                broker.destroyForcibly().waitFor();
                producers.forEach(producer -> producer.close(Duration.ZERO));
                broker = start(1);
            }
        }
        System.out.println("No transaction hangs");
    }

    /** The next marker of the producer also ends its hanging transaction, which starts at `offset`. */
    static void endNext(KafkaProducer<String, String> producer, boolean commits, TopicPartition to, long offset) throws Exception {
        transact(producer, commits, to);
        // The consumer needs a committed record to stop at.
        transact(producer, true, to);
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap(), "isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(to));
            consumer.seek(to, offset);
            long next = consumer.poll(Duration.ofSeconds(30)).iterator().next().offset();
            String end = commits ? "abort" : "commit";
            String effect = commits ? "After a commit, it is read: " + (next == offset) : "After an abort, it is lost: " + (next > offset);
            System.out.println("The " + end + " of " + to + "@" + offset + " has succeeded. " + effect);
        }
    }

    /** Writes one record in a transaction of its own, and returns its offset. */
    static long transact(KafkaProducer<String, String> producer, boolean commits, TopicPartition to) throws ExecutionException, InterruptedException {
        producer.beginTransaction();
        long offset = producer.send(new ProducerRecord<>(to.topic(), to.partition(), null, "v")).get().offset();
        if (commits) producer.commitTransaction();
        else producer.abortTransaction();
        return offset;
    }

    static void writeUntilClosed(KafkaProducer<String, String> producer, boolean commits, TopicPartition to) {
        try {
            while (true) ENDED.add(to + "@" + transact(producer, commits, to));
        } catch (ExecutionException | InterruptedException | RuntimeException closed) {
            // The broker was killed.
        }
    }

    static void abortedAfterFailover() throws Exception {
        start(1);
        Process second = start(2);
        try (var admin = Admin.create(Map.of("bootstrap.servers", bootstrap()))) {
            waitUntil(() -> admin.describeCluster().nodes().get().size() == 2);
            admin.createTopics(List.of(new NewTopic("t", Map.of(0, List.of(2, 1))))).all().get();
            second.destroy();
            second.waitFor();
            waitUntil(() -> isLeader(admin, 1));
            write();
            System.out.println("Committed records from node 1: " + read());
            start(2);
            waitUntil(() -> state(admin).isr().size() == 2);
            admin.electLeaders(ElectionType.PREFERRED, Set.of(PARTITION)).all().get();
            waitUntil(() -> isLeader(admin, 2));
            System.out.println("Committed records from node 2: " + read());
        }
        for (int node : List.of(1, 2)) {
            System.out.println("First, last and last stable offsets in the index of node " + node + ": " + index(node));
        }
    }

    /** Listens below the ports of outgoing connections, one of which could take the port of a stopped broker. */
    static ServerSocket takePort() throws java.io.IOException {
        for (int tries = 1; ; tries++) {
            try {
                return new ServerSocket(new Random().nextInt(12_000, 27_000), 1, InetAddress.getLoopbackAddress());
            } catch (BindException taken) {
                if (tries == 100) throw taken;
            }
        }
    }

    static String bootstrap() {
        return "127.0.0.1:" + PORTS[1];
    }

    /** Node 1 is also the controller. */
    static Process start(int node) throws Exception {
        Path file = data.resolve(node + ".properties");
        if (!Files.exists(file)) {
            Files.write(file, List.of(
                "node.id=" + node,
                "process.roles=broker" + (node == 1 ? ",controller" : ""),
                "controller.quorum.voters=1@127.0.0.1:" + PORTS[0],
                "controller.listener.names=C",
                "listeners=PLAINTEXT://127.0.0.1:" + PORTS[node] + (node == 1 ? ",C://127.0.0.1:" + PORTS[0] : ""),
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT",
                "log.dirs=" + data.resolve("" + node),
                "log.cleaner.dedupe.buffer.size=2097152",
                "offsets.topic.replication.factor=1",
                "transaction.state.log.replication.factor=1",
                "transaction.state.log.num.partitions=3",
                "transaction.state.log.min.isr=1"));
            java("kafka.tools.StorageTool", "format", "-t", "abcdefghijklmnopqrstuv", "-c", file.toString()).waitFor();
        }
        return java("kafka.Kafka", file.toString());
    }

    static Process java(String... arguments) throws Exception {
        var command = new ArrayList<>(List.of("java", "-Xmx300m", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(arguments));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
        STARTED.add(process);
        return process;
    }

    static void cleanUp() {
        STARTED.forEach(process -> process.destroyForcibly().onExit().join());
        try {
            Utils.delete(data.toFile());
        } catch (java.io.IOException error) {
            System.err.println("cannot delete " + data + ": " + error);
        }
    }

    static TopicPartitionInfo state(Admin admin) throws Exception {
        return admin.describeTopics(List.of("t")).allTopicNames().get().get("t").partitions().get(0);
    }

    static boolean isLeader(Admin admin, int node) throws Exception {
        var leader = state(admin).leader();
        return leader != null && leader.id() == node;
    }

    static void waitUntil(Callable<Boolean> holds) throws Exception {
        Exception last = null;
        for (int second = 0; second < 120; second++) {
            try {
                if (holds.call()) return;
            } catch (ExecutionException error) {
                last = error;
            }
            Thread.sleep(1000);
        }
        throw new IllegalStateException("the brokers did not get ready", last);
    }

    static KafkaProducer<String, String> producer(String id) {
        // This also waits for the broker to start.
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap(), "transactional.id", id, "linger.ms", 0, "max.block.ms", 180_000);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static void write() throws Exception {
        try (var first = producer("A"); var second = producer("B")) {
            for (var producer : List.of(first, first, second)) {
                producer.beginTransaction();
                for (int batch = 0; batch < 3; batch++) {
                    // Each batch gets an entry in the offset index.
                    producer.send(new ProducerRecord<>("t", "k".repeat(6000), producer == first ? "aborted" : "committed")).get();
                }
                if (producer == first) producer.abortTransaction();
                else producer.commitTransaction();
                Thread.sleep(1000);
            }
        }
    }

    static List<String> read() {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap(), "isolation.level", "read_committed", "max.partition.fetch.bytes", 100);
        var values = new ArrayList<String>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(PARTITION));
            consumer.seek(PARTITION, 0);
            long end = consumer.endOffsets(List.of(PARTITION)).get(PARTITION);
            while (consumer.position(PARTITION) < end) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
            }
        }
        return values;
    }

    /** An entry has a version, a producer id and three offsets. */
    static List<List<Long>> index(int node) throws Exception {
        var bytes = ByteBuffer.wrap(Files.readAllBytes(data.resolve(node + "/t-0/00000000000000000000.txnindex")));
        var entries = new ArrayList<List<Long>>();
        for (int at = 0; at < bytes.limit(); at += 34) {
            entries.add(List.of(bytes.getLong(at + 10), bytes.getLong(at + 18), bytes.getLong(at + 26)));
        }
        return entries;
    }
}
