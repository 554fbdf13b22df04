import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies the records of a queue: BOOTSTRAP NAME. It releases every tenth number once, so the broker has to deliver it again. */
public final class Worker {
  private Worker() {}

  public static void main(String[] args) throws Exception {
    Stop.atAnyFailure();
    String name = args[1];
    Map<String, Object> queue = Map.of("bootstrap.servers", args[0], "group.id", name, "share.acknowledgement.mode", "explicit");
    Map<String, Object> output = Map.of("bootstrap.servers", args[0], "linger.ms", 0);
    // Neither is ever closed: that would send further requests after a failure.
    var consumer = new KafkaShareConsumer<>(queue, new StringDeserializer(), new StringDeserializer());
    var producer = new KafkaProducer<>(output, new StringSerializer(), new StringSerializer());
    consumer.subscribe(List.of(name + "-input"));
    while (true) {
      for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(200))) {
        if (record.value().matches("[0-9]*7") && record.deliveryCount().orElseThrow() == 1) {
          consumer.acknowledge(record, AcknowledgeType.RELEASE);
        } else {
          producer.send(new ProducerRecord<>(name + "-output", record.value())).get();
          consumer.acknowledge(record, AcknowledgeType.ACCEPT);
        }
      }
    }
  }
}
