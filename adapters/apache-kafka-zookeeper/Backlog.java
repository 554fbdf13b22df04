// A slow consumer reads two partitions, of which one has a backlog and the other gets new records. adapters/proof/application.py runs it.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public final class Backlog {
    private static final String TOPIC = "conform-backlog";
    private static final int OLD = 0;
    private static final int LIVE = 1;
    private static final int BACKLOG = 60;
    private static final byte[] VALUE = new byte[20_000];
    /** A response has room for one record. */
    private static final int FETCH_BYTES = 30_000;
    private static final int WRITE_EVERY_MS = 10;
    private static final int WORK_MS = 100;

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(TOPIC, 2, (short) 1))).all().get();
        }
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        for (int count = 0; count < BACKLOG; count++) {
            producer.send(new ProducerRecord<>(TOPIC, OLD, null, VALUE)).get();
        }
        ScheduledExecutorService writer = Executors.newSingleThreadScheduledExecutor();
        writer.scheduleWithFixedDelay(
            () -> producer.send(new ProducerRecord<>(TOPIC, LIVE, null, VALUE)), 0, WRITE_EVERY_MS, TimeUnit.MILLISECONDS);
        int live = liveRecordsDuringBacklog(arguments[0]);
        System.out.println(live < BACKLOG / 10 ? "a partition starves until the backlog of another is read" : "the partitions take turns");
        System.out.printf("%d new records came beside %d old ones%n", live, BACKLOG);
        System.exit(0);
    }

    private static int liveRecordsDuringBacklog(String address) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "fetch.max.bytes", FETCH_BYTES, "auto.offset.reset", "earliest");
        int[] counts = new int[2];
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(new TopicPartition(TOPIC, OLD), new TopicPartition(TOPIC, LIVE)));
            while (counts[OLD] < BACKLOG) {
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofSeconds(1))) {
                    counts[record.partition()]++;
                    Thread.sleep(WORK_MS);
                }
            }
        }
        return counts[LIVE];
    }
}
