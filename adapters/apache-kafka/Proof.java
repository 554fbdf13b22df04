// The client in the proofs about Apache Kafka (docs/apache-kafka.md). restarts.py in adapters/proof starts it and the brokers.
// usage: java -cp 'JARS/*' Proof.java HOST:PORT
// It reads one command on each line, and answers it with one line that lists its results.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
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

public class Proof {
    /** The partition and the offset of each record whose commit or abort has succeeded. */
    static final Set<String> ENDED = ConcurrentHashMap.newKeySet();
    static String bootstrap;
    static Admin admin;
    /** Those of the topic that was created last. */
    static List<TopicPartition> partitions;
    /** One for each partition. */
    static List<KafkaProducer<String, String>> producers;

    /** Runs a whole proof through restarts.py, which starts the nodes from the jars on the class path. Returns its exit code. */
    static int prove(String fault) throws Exception {
        Path program = Path.of(System.getProperty("jdk.launcher.sourcefile")).toAbsolutePath().resolveSibling("../proof/restarts.py");
        Path jar = Path.of(System.getProperty("java.class.path").split(":")[0]).toAbsolutePath();
        String build = jar.getParent().getParent().toString();
        return new ProcessBuilder("python3", "-B", program.normalize().toString(), build, fault).inheritIO().start().waitFor();
    }

    public static void main(String[] arguments) throws Exception {
        // The name of a fault, in place of an address, is the command that the manual of 0.3.0 gives.
        if (!arguments[0].contains(":")) System.exit(prove(arguments[0]));
        bootstrap = arguments[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        try (var commands = new BufferedReader(new InputStreamReader(System.in))) {
            for (String line; (line = commands.readLine()) != null; ) {
                System.out.println(run(line.split(" ")).stream().map(String::valueOf).collect(Collectors.joining(" ")));
            }
        } catch (KafkaException error) {
            // Most of these have no stack trace, and Java's launcher would fail on that.
            throw new IllegalStateException(error);
        }
    }

    static List<?> run(String[] words) throws Exception {
        switch (words[0]) {
            case "create-topic" -> create(new NewTopic(words[1], Integer.parseInt(words[2]), (short) 1), Integer.parseInt(words[2]));
            case "create-replicated-topic" -> {
                waitUntil(() -> admin.describeCluster().nodes().get().size() == 2);
                create(new NewTopic(words[1], Map.of(0, List.of(2, 1))), 1);
            }
            // Each new producer waits for the end of its predecessor's transaction.
            case "start-producers" -> producers = partitions.stream().map(partition -> producer(partition.toString())).toList();
            case "keep-writing" -> partitions.forEach(one -> new Thread(() -> writeUntilClosed(one, words[1].equals("commit"))).start());
            case "close-producers" -> producers.forEach(producer -> producer.close(Duration.ZERO));
            case "abort-twice-then-commit" -> abortTwiceThenCommit();
            case "wait-for-leader" -> waitUntil(() -> isLeader(Integer.parseInt(words[1])));
            case "elect-preferred-leader" -> {
                waitUntil(() -> state().isr().size() == 2);
                admin.electLeaders(ElectionType.PREFERRED, Set.copyOf(partitions)).all().get();
            }
            default -> {
                return query(words);
            }
        }
        return List.of();
    }

    /** The commands that have results. */
    static List<?> query(String[] words) throws Exception {
        return switch (words[0]) {
            case "hanging" -> hanging();
            case "commit", "abort" -> {
                int index = Integer.parseInt(words[1]);
                yield List.of(transact(producers.get(index), partitions.get(index), words[0].equals("commit")));
            }
            case "next-committed" -> List.of(nextCommitted(partitions.get(Integer.parseInt(words[1])), Long.parseLong(words[2])));
            case "read-committed" -> readCommitted();
            default -> throw new IllegalArgumentException("there is no command " + words[0]);
        };
    }

    static void create(NewTopic topic, int count) throws Exception {
        admin.createTopics(List.of(topic)).all().get();
        partitions = IntStream.range(0, count).mapToObj(index -> new TopicPartition(topic.name(), index)).toList();
    }

    /** PARTITION@OFFSET of each transaction that has ended, but is still at the last stable offset. */
    static List<String> hanging() throws Exception {
        var all = partitions.stream().collect(Collectors.toMap(one -> one, one -> OffsetSpec.latest()));
        var ends = admin.listOffsets(all).all().get();
        var stable = admin.listOffsets(all, new ListOffsetsOptions(IsolationLevel.READ_COMMITTED)).all().get();
        return partitions.stream()
            .filter(one -> stable.get(one).offset() < ends.get(one).offset() && ENDED.contains(one + "@" + stable.get(one).offset()))
            .map(one -> one.partition() + "@" + stable.get(one).offset())
            .toList();
    }

    /** Writes one record in a transaction of its own, and returns its offset. */
    static long transact(KafkaProducer<String, String> producer, TopicPartition to, boolean commits) throws ExecutionException, InterruptedException {
        producer.beginTransaction();
        long offset = producer.send(new ProducerRecord<>(to.topic(), to.partition(), null, "v")).get().offset();
        if (commits) producer.commitTransaction();
        else producer.abortTransaction();
        return offset;
    }

    static void writeUntilClosed(TopicPartition to, boolean commits) {
        var producer = producers.get(to.partition());
        try {
            while (true) ENDED.add(to + "@" + transact(producer, to, commits));
        } catch (ExecutionException | InterruptedException | RuntimeException closed) {
            // This is how `close-producers` ends the thread.
        }
    }

    static void abortTwiceThenCommit() throws Exception {
        String topic = partitions.get(0).topic();
        try (var first = producer("A"); var second = producer("B")) {
            for (var producer : List.of(first, first, second)) {
                producer.beginTransaction();
                for (int batch = 0; batch < 3; batch++) {
                    // Each batch gets an entry in the offset index.
                    producer.send(new ProducerRecord<>(topic, "k".repeat(6000), producer == first ? "aborted" : "committed")).get();
                }
                if (producer == first) producer.abortTransaction();
                else producer.commitTransaction();
                Thread.sleep(1000);
            }
        }
    }

    /** The offset of the first committed record at or after `offset`. */
    static long nextCommitted(TopicPartition partition, long offset) {
        try (var consumer = consumer(partition, offset)) {
            // A poll that finds only markers or aborted records returns nothing.
            for (int polls = 0; polls < 60; polls++) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) return record.offset();
            }
        }
        throw new IllegalStateException("no committed record follows");
    }

    static List<String> readCommitted() {
        var partition = partitions.get(0);
        var values = new ArrayList<String>();
        try (var consumer = consumer(partition, 0)) {
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            while (consumer.position(partition) < end) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
            }
        }
        return values;
    }

    static TopicPartitionInfo state() throws Exception {
        String topic = partitions.get(0).topic();
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(0);
    }

    static boolean isLeader(int node) throws Exception {
        var leader = state().leader();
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
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", id, "linger.ms", 0, "max.block.ms", 180_000);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    /** It reads committed records, one batch in each fetch. */
    static KafkaConsumer<String, String> consumer(TopicPartition partition, long offset) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "max.partition.fetch.bytes", 100);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(partition));
        consumer.seek(partition, offset);
        return consumer;
    }
}
