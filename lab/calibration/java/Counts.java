import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.state.Stores;

/** Kafka Streams counts words in a streams group. The counts stay right while a second instance joins and the first leaves. */
final class Counts {
  private static final List<String> WORDS = List.of("ash", "birch", "cedar", "elm", "fir", "oak");
  /** One part of the topology reads the input, and another the repartition topic. */
  private static final int TASKS = 2 * Trial.PARTITIONS;

  private final Trial trial;
  private final KafkaProducer<String, String> producer;
  private final Map<String, Long> counts = new ConcurrentHashMap<>();
  private final AtomicReference<Throwable> failure = new AtomicReference<>();
  private List<TopicPartition> partitions;
  private long due;

  Counts(Trial trial) {
    this.trial = trial;
    producer = trial.producer(Map.of());
  }

  void run() throws Exception {
    partitions = trial.createTopics();
    KafkaStreams first = start();
    count();
    KafkaStreams second = start();
    trial.until("the instances share the tasks", () -> isAlive() && share(tasksOf(first), tasksOf(second)));
    count();
    first.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    count();
  }

  private KafkaStreams start() throws Exception {
    Properties settings = new Properties();
    settings.putAll(trial.settings(Map.of(
        "group.protocol", "streams",
        "application.id", trial.name,
        "statestore.cache.max.bytes", 0,
        "commit.interval.ms", 200,
        "linger.ms", 0,
        "default.key.serde", Serdes.StringSerde.class,
        "default.value.serde", Serdes.StringSerde.class,
        "state.dir", Files.createTempDirectory(Path.of(System.getProperty("java.io.tmpdir")), "state").toString())));
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(trial.topics)
        .groupBy((key, word) -> word)
        .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
        .toStream()
        .foreach(counts::put);
    KafkaStreams instance = new KafkaStreams(builder.build(), settings);
    instance.setUncaughtExceptionHandler(error -> {
      failure.set(error);
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    trial.atEnd(() -> instance.close(Trial.CLOSING));
    instance.start();
    return instance;
  }

  private boolean isAlive() {
    if (failure.get() != null) {
      throw new Harm("crash", failure.get().toString());
    }
    return true;
  }

  private static Set<TaskId> tasksOf(KafkaStreams instance) {
    return instance.metadataForLocalThreads().stream()
        .flatMap(thread -> thread.activeTasks().stream())
        .map(task -> task.taskId())
        .collect(Collectors.toSet());
  }

  private static boolean share(Set<TaskId> some, Set<TaskId> others) {
    return !some.isEmpty() && !others.isEmpty() && some.size() + others.size() == TASKS && some.stream().noneMatch(others::contains);
  }

  /** Writes each word to each partition, and waits for its count. */
  private void count() throws Exception {
    List<ProducerRecord<String, String>> records = new ArrayList<>();
    partitions.forEach(place -> WORDS.forEach(word -> records.add(new ProducerRecord<>(place.topic(), place.partition(), null, word))));
    Trial.write(producer, records);
    due += partitions.size();
    trial.until("each word is counted", () -> isAlive() && WORDS.stream().allMatch(word -> counts.getOrDefault(word, 0L) >= due));
    WORDS.forEach(word -> Harm.unlessEqual(counts.get(word), due, "the count of " + word));
  }
}
