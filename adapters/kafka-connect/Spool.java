import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;

/** Writes each record to the file PARTITION-OFFSET, so a record that comes again does no harm. */
public final class Spool extends SinkConnector {
  private Map<String, String> config;

  @Override public String version() { return "1"; }
  @Override public ConfigDef config() { return new ConfigDef(); }
  @Override public void start(Map<String, String> config) { this.config = config; }
  @Override public void stop() {}
  @Override public Class<? extends Task> taskClass() { return Writer.class; }
  @Override public List<Map<String, String>> taskConfigs(int most) { return List.of(config); }

  public static final class Writer extends SinkTask {
    @Override public String version() { return "1"; }
    @Override public void start(Map<String, String> config) {}
    @Override public void stop() {}

    @Override
    public void put(Collection<SinkRecord> records) {
      try {
        for (SinkRecord record : records) {
          Path file = Path.of(record.kafkaPartition() + "-" + record.kafkaOffset());
          Files.move(Files.writeString(Path.of("next"), (String) record.value()), file, StandardCopyOption.ATOMIC_MOVE);
        }
      } catch (IOException failure) {
        throw new UncheckedIOException(failure);
      }
    }
  }
}
