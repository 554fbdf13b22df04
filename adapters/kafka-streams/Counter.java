import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.KStream;

/**
 * Regroups numbers by their last digit and counts them: PROTOCOL BOOTSTRAP NAME. The n-th number of a digit comes out
 * as the n-th number with that digit, so the output equals the input only if the counts outlast the kill.
 */
public final class Counter {
  private Counter() {}

  public static void main(String[] args) throws Exception {
    Stop.atAnyFailure();
    String name = args[2];
    Properties config = new Properties();
    config.putAll(Map.of(
        "group.protocol", args[0],
        "bootstrap.servers", args[1],
        "application.id", name,
        "processing.guarantee", "exactly_once_v2",
        "statestore.cache.max.bytes", 0,
        "repartition.purge.interval.ms", 500,
        "default.key.serde", Serdes.StringSerde.class,
        "default.value.serde", Serdes.StringSerde.class,
        // Each start has to restore its counts from the changelog.
        "state.dir", Files.createTempDirectory(Path.of("."), "state").toString()));
    if (args[0].equals("classic")) {
      config.put("session.timeout.ms", 6000);
    }
    StreamsBuilder builder = new StreamsBuilder();
    KStream<String, String> input = builder.stream(name + "-input");
    input.filter((key, value) -> !value.matches("[0-9]+")).to(name + "-output");
    input.filter((key, value) -> value.matches("[0-9]+"))
        .groupBy((key, value) -> value.substring(value.length() - 1))
        .count()
        .toStream()
        .mapValues((digit, count) -> Long.toString((count - 1) * 10 + Long.parseLong(digit)))
        .to(name + "-output");
    try (KafkaStreams streams = new KafkaStreams(builder.build(), config)) {
      streams.setUncaughtExceptionHandler(failure -> {
        Stop.because(failure);
        return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
      });
      streams.start();
      Thread.currentThread().join();
    }
  }
}
