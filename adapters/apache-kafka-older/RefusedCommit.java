// A consumer commits too much metadata for one of two partitions, and its successor starts. adapters/proof/application.py runs it.

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.OffsetMetadataTooLarge;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class RefusedCommit {
    private static final String TOPIC = "conform-commits";
    private static final TopicPartition FIRST = new TopicPartition(TOPIC, 0);
    private static final TopicPartition SECOND = new TopicPartition(TOPIC, 1);
    /** The default limit is 4096 bytes. */
    private static final String TOO_MUCH = "x".repeat(5000);
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(TOPIC, 2, (short) 1))).all().get();
        }
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(TOPIC, FIRST.partition(), null, "a")).get();
        }
        try (var consumer = consumer(arguments[0])) {
            consumer.commitSync(Map.of(FIRST, new OffsetAndMetadata(0), SECOND, new OffsetAndMetadata(0, TOO_MUCH)));
            throw new IllegalStateException("the broker accepts the metadata");
        } catch (OffsetMetadataTooLarge expected) {
            System.out.println("the commit is refused");
        }
        try (var successor = consumer(arguments[0])) {
            System.out.println(getsRecord(successor) ? "the next consumer reads on" : "the next consumer of the group reads nothing");
        }
    }

    private static KafkaConsumer<String, String> consumer(String address) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", address, "group.id", TOPIC, "enable.auto.commit", false, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(FIRST, SECOND));
        return consumer;
    }

    private static boolean getsRecord(KafkaConsumer<String, String> consumer) {
        Instant deadline = Instant.now().plus(PATIENCE);
        while (Instant.now().isBefore(deadline)) {
            if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                return true;
            }
        }
        return false;
    }
}
