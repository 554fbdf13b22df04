import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Workers accept, reject and release the jobs of a queue. One closes with unfinished jobs, and a later one gets only those. */
final class Queue {
  private static final int JOBS_IN_A_PARTITION = 6;

  private final Trial trial;
  private final KafkaProducer<String, String> producer;
  /** How often each unfinished job was delivered. */
  private final Map<String, Integer> waiting = new HashMap<>();
  private int jobs;

  Queue(Trial trial) {
    this.trial = trial;
    producer = trial.producer(Map.of());
  }

  void run() throws Exception {
    List<TopicPartition> partitions = trial.createTopics();
    var fromTheStart = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
    trial.admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, trial.name), List.of(fromTheStart))).all().get();
    var first = join();
    submit(partitions);
    finish(first, true);
    submit(partitions);
    finish(first, false);
    first.close();
    var second = join();
    submit(partitions);
    trial.until("a second worker gets a job", () -> !take(second).isEmpty());
    second.close();
    finish(join(), true);
  }

  private KafkaShareConsumer<String, String> join() {
    Map<String, Object> own = Map.of("group.id", trial.name, "share.acknowledgement.mode", "explicit", "fetch.max.wait.ms", 100);
    var worker = new KafkaShareConsumer<>(trial.settings(own), new StringDeserializer(), new StringDeserializer());
    trial.atEnd(() -> worker.close(Trial.CLOSING));
    worker.subscribe(trial.topics);
    return worker;
  }

  private void submit(List<TopicPartition> partitions) throws Exception {
    List<ProducerRecord<String, String>> records = new ArrayList<>();
    for (TopicPartition partition : partitions) {
      for (int count = 0; count < JOBS_IN_A_PARTITION; count++) {
        records.add(new ProducerRecord<>(partition.topic(), partition.partition(), null, Integer.toString(jobs++)));
      }
    }
    records.forEach(record -> waiting.put(record.value(), 0));
    Trial.write(producer, records);
  }

  private ConsumerRecords<String, String> take(KafkaShareConsumer<String, String> worker) {
    ConsumerRecords<String, String> records = worker.poll(Trial.POLL);
    for (ConsumerRecord<String, String> record : records) {
      if (waiting.computeIfPresent(record.value(), (job, count) -> count + 1) == null) {
        throw new Harm("repeated-record", "the finished job " + record.value() + " comes again");
      }
    }
    return records;
  }

  /** Without `commits`, the acknowledgements go with the next fetch. */
  private void finish(KafkaShareConsumer<String, String> worker, boolean commits) throws Exception {
    Set<String> released = new HashSet<>();
    trial.until("each job is finished", () -> {
      for (ConsumerRecord<String, String> record : take(worker)) {
        int job = Integer.parseInt(record.value());
        // An application gives up on a job by this count. A worker that closes may have had jobs that no poll returned.
        if (record.deliveryCount().orElseThrow() < waiting.get(record.value())) {
          throw new Harm("wrong-answer", "job " + job + " has the delivery count " + record.deliveryCount());
        }
        if (job % 3 == 1 && released.add(record.value())) {
          worker.acknowledge(record, AcknowledgeType.RELEASE);
        } else {
          worker.acknowledge(record, job % 3 == 2 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
          waiting.remove(record.value());
        }
      }
      for (Optional<KafkaException> error : commits ? worker.commitSync().values() : List.<Optional<KafkaException>>of()) {
        if (error.isPresent()) {
          throw error.get();
        }
      }
      return waiting.isEmpty();
    });
  }
}
