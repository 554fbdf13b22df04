import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** One run of an application on one broker. It closes each client at its end. */
final class Trial implements AutoCloseable {
  static final Duration POLL = Duration.ofMillis(50);
  static final int PARTITIONS = 2;
  /** A client gets this long to close, although its broker may be faulty. */
  static final Duration CLOSING = Duration.ofSeconds(1);

  /** The start of each name that the application uses. */
  final String name;
  final List<String> topics;
  final Admin admin;
  private final JsonNode request;
  private final Duration patience;
  private final Deque<Runnable> closers = new ArrayDeque<>();

  Trial(JsonNode request) {
    this.request = request;
    name = request.get("name").asText();
    patience = Duration.ofSeconds(request.get("patience").asInt());
    topics = List.of(name + "-orders", name + "-payments");
    int millis = (int) patience.toMillis();
    admin = Admin.create(settings(Map.of("request.timeout.ms", millis, "default.api.timeout.ms", millis)));
    atEnd(() -> admin.close(Duration.ZERO));
  }

  Map<String, Object> settings(Map<String, Object> own) {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", request.get("bootstrap").asText()));
    settings.putAll(own);
    return settings;
  }

  void atEnd(Runnable closer) {
    closers.push(closer);
  }

  /** Returns their partitions. */
  List<TopicPartition> createTopics() throws Exception {
    admin.createTopics(topics.stream().map(topic -> new NewTopic(topic, PARTITIONS, (short) 1)).toList()).all().get();
    List<TopicPartition> partitions = new ArrayList<>();
    for (String topic : topics) {
      for (int index = 0; index < PARTITIONS; index++) {
        partitions.add(new TopicPartition(topic, index));
      }
    }
    return partitions;
  }

  KafkaProducer<String, String> producer(Map<String, Object> own) {
    Map<String, Object> settings = settings(own);
    int millis = (int) patience.toMillis();
    settings.putAll(Map.of("max.block.ms", millis, "request.timeout.ms", millis / 2, "delivery.timeout.ms", millis));
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    atEnd(() -> producer.close(Duration.ZERO));
    return producer;
  }

  KafkaConsumer<String, String> consumer(Map<String, Object> own) {
    Map<String, Object> settings = settings(own);
    settings.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", false, "heartbeat.interval.ms", 300));
    settings.put("default.api.timeout.ms", (int) patience.toMillis());
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    atEnd(() -> consumer.close(CloseOptions.timeout(CLOSING)));
    return consumer;
  }

  static void write(KafkaProducer<String, String> producer, List<ProducerRecord<String, String>> records) throws Exception {
    for (Future<?> result : records.stream().map(producer::send).toList()) {
      result.get();
    }
  }

  /** Repeats a step until it is true. */
  void until(String what, Callable<Boolean> step) throws Exception {
    long deadline = System.nanoTime() + patience.toNanos();
    while (!step.call()) {
      if (System.nanoTime() > deadline) {
        throw new Harm("stall", "it waits in vain until " + what);
      }
      Thread.sleep(POLL.toMillis());
    }
  }

  /** Whether a call ends with this refusal. Any other error is a harm. */
  static boolean isRefused(Class<? extends Exception> refusal, Callable<?> call) throws Exception {
    try {
      call.call();
      return false;
    } catch (Exception error) {
      if (refusal.isInstance(error instanceof ExecutionException ? error.getCause() : error)) {
        return true;
      }
      throw error;
    }
  }

  @Override
  public void close() {
    while (!closers.isEmpty()) {
      try {
        closers.pop().run();
      } catch (RuntimeException error) {
        System.err.println("a client does not close in order: " + error);
      }
    }
  }
}
