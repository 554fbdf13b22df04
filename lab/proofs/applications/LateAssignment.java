import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Shows that a KIP-848 member ignores the committed offset of a partition that it gets while it fetches that of another.
 *
 * <p>The group has read the one record of each of the topics "a" and "b". An open transaction with an offset of "a" makes
 * the second member wait. Meanwhile the first member leaves, and so hands over "b".
 */
public final class LateAssignment {
    private static final String SERVERS = System.getenv("SERVERS");
    private static final TopicPartition A = new TopicPartition("a", 0), B = new TopicPartition("b", 0);
    private static final OffsetAndMetadata END = new OffsetAndMetadata(1);

    // The constructor is the only way to name a group without joining it.
    @SuppressWarnings("removal")
    public static void main(String[] arguments) throws Exception {
        var admin = Admin.create(Map.of("bootstrap.servers", SERVERS));
        admin.createTopics(List.of(new NewTopic("a", 1, (short) 1), new NewTopic("b", 1, (short) 1))).all().get();
        Map<String, Object> settings = Map.of("bootstrap.servers", SERVERS, "transactional.id", "id");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("a", "old"));
        producer.send(new ProducerRecord<>("b", "old"));
        producer.sendOffsetsToTransaction(Map.of(A, END, B, END), new ConsumerGroupMetadata("g"));
        producer.commitTransaction();
        producer.beginTransaction();
        producer.sendOffsetsToTransaction(Map.of(A, END), new ConsumerGroupMetadata("g"));

        var first = member("b");
        while (first.assignment().isEmpty()) {
            first.poll(Duration.ofMillis(100));
        }
        var second = member("a", "b");
        var polled = CompletableFuture.supplyAsync(() -> {
            while (second.assignment().isEmpty()) {
                second.poll(Duration.ofMillis(100));
            }
            return second.poll(Duration.ofSeconds(20));
        });
        waitUntilSecondHas(admin, A);
        first.close();
        waitUntilSecondHas(admin, B);
        producer.commitTransaction();
        int count = polled.get().records(B).size();
        // That poll also returns if only the transaction's marker in "a" has arrived.
        while (second.position(B) < END.offset()) {
            count += second.poll(Duration.ofMillis(100)).records(B).size();
        }
        System.out.println("The group's offset of b is " + second.committed(Set.of(B)).get(B).offset()
                + ", and the member that got b returns " + count + " of the records before it");
        System.exit(0);
    }

    private static void waitUntilSecondHas(Admin admin, TopicPartition partition) throws Exception {
        while (admin.describeConsumerGroups(List.of("g")).all().get().get("g").members().stream()
                .map(member -> member.assignment().topicPartitions())
                .noneMatch(owned -> owned.contains(A) && owned.contains(partition))) {
            Thread.sleep(100);
        }
        // The member learns of it with its next heartbeat.
        Thread.sleep(3000);
    }

    private static KafkaConsumer<String, String> member(String... topics) {
        Map<String, Object> settings = Map.of("bootstrap.servers", SERVERS, "group.id", "g", "group.protocol", "consumer",
                "enable.auto.commit", false, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topics));
        return consumer;
    }
}
