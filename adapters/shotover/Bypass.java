// An application asks where its records go, which has to be the address that it was given. adapters/proof/application.py runs it.

import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public final class Bypass {
    private static final String TOPIC = "conform-bypass";

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(TOPIC, 1, (short) 1))).all().get();
        }
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(TOPIC, "a")).get();
            boolean isGiven = arguments[0].endsWith(":" + producer.partitionsFor(TOPIC).get(0).leader().port());
            System.out.println(isGiven ? "the producer writes to the given address" : "the producer bypasses the proxy");
        }
    }
}
