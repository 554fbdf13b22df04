import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies a topic exactly once: BOOTSTRAP NAME. After the kill it goes on from its last checkpoint. */
public final class Job {
  private Job() {}

  public static void main(String[] args) throws Exception {
    Stop.atAnyFailure();
    String name = args[1];
    Path checkpoints = Files.createDirectories(Path.of("checkpoints").toAbsolutePath());
    Map<String, String> config = new HashMap<>(Map.of(
        "rest.bind-address", "127.0.0.1",
        "jobmanager.bind-host", "127.0.0.1",
        "taskmanager.bind-host", "127.0.0.1",
        "io.tmp.dirs", checkpoints.getParent().toString(),
        "restart-strategy.type", "none",
        "execution.checkpointing.interval", "500 ms",
        "execution.checkpointing.dir", checkpoints.toUri().toString()));
    try (Stream<Path> files = Files.walk(checkpoints)) {
      files.filter(file -> file.endsWith("_metadata"))
          .max(Comparator.comparing(file -> file.toFile().lastModified()))
          .ifPresent(last -> config.put("execution.state-recovery.path", last.getParent().toUri().toString()));
    }
    KafkaSource<String> source = KafkaSource.<String>builder()
        .setBootstrapServers(args[0])
        .setTopics(name + "-input")
        .setGroupId(name)
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    KafkaSink<String> sink = KafkaSink.<String>builder()
        .setBootstrapServers(args[0])
        .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
            .setTopic(name + "-output")
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(name)
        .setProperty("transaction.timeout.ms", "60000")
        .build();
    var environment = StreamExecutionEnvironment.createLocalEnvironment(1, Configuration.fromMap(config));
    environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").uid("input").sinkTo(sink).uid("output");
    environment.execute();
  }
}
