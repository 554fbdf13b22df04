import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Shows that an idempotent producer never gets its first batch of a partition written, if a later one overtakes it.
 *
 * <p>A broker lists a new topic before it leads all partitions. So it may refuse one batch, and take the next that is in flight.
 */
public final class OvertakenBatch {
    private static final String SERVERS = System.getenv("SERVERS");
    private static final int TOPICS = 20, PARTITIONS = 200, RECORDS = 5, PATIENCE_MS = 65_000;

    public static void main(String[] arguments) throws Exception {
        var admin = Admin.create(Map.of("bootstrap.servers", SERVERS));
        Map<String, Object> settings = Map.of("bootstrap.servers", SERVERS, "linger.ms", 0, "batch.size", 0,
                "delivery.timeout.ms", PATIENCE_MS, "retry.backoff.ms", 20);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int number = 0; number < TOPICS; number++) {
            String topic = "topic" + number;
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 1))).all().get();
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            for (int at = 0; at < PARTITIONS * RECORDS; at++) {
                sent.add(producer.send(new ProducerRecord<>(topic, at / RECORDS, null, "value")));
            }
            producer.flush();
            for (int first = 0; first < sent.size(); first += RECORDS) {
                if (errorOf(sent.get(first)) != null && errorOf(sent.get(first + RECORDS - 1)) == null) {
                    System.out.println("The last record of a partition is written, and its first ends with " + errorOf(sent.get(first)));
                    System.exit(0);
                }
            }
        }
        System.out.println("Each partition got its records in order");
        System.exit(0);
    }

    private static String errorOf(Future<RecordMetadata> result) throws InterruptedException {
        try {
            result.get();
            return null;
        } catch (ExecutionException failure) {
            return failure.getCause().getClass().getSimpleName();
        }
    }
}
