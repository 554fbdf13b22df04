import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** Sends the files of {@link Spool} to a topic. Only the offsets that Connect keeps in Kafka say where it left off. */
public final class Unspool extends SourceConnector {
  private Map<String, String> config;

  @Override public String version() { return "1"; }
  @Override public ConfigDef config() { return new ConfigDef(); }
  @Override public void start(Map<String, String> config) { this.config = config; }
  @Override public void stop() {}
  @Override public Class<? extends Task> taskClass() { return Reader.class; }
  @Override public List<Map<String, String>> taskConfigs(int most) { return List.of(config); }
  @Override public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> config) { return ExactlyOnceSupport.SUPPORTED; }

  public static final class Reader extends SourceTask {
    private final long[] next = new long[2];
    private String topic;

    @Override public String version() { return "1"; }
    @Override public void stop() {}

    @Override
    public void start(Map<String, String> config) {
      topic = config.get("topic");
      for (int partition = 0; partition < next.length; partition++) {
        Map<String, Object> stored = context.offsetStorageReader().offset(Map.of("partition", partition));
        next[partition] = stored == null ? 0 : (Long) stored.get("next");
      }
    }

    @Override
    public List<SourceRecord> poll() throws InterruptedException {
      Thread.sleep(50);
      List<SourceRecord> records = new ArrayList<>();
      try {
        for (int partition = 0; partition < next.length; partition++) {
          for (Path file; Files.exists(file = Path.of(partition + "-" + next[partition])); ) {
            Map<String, Long> offset = Map.of("next", ++next[partition]);
            records.add(new SourceRecord(Map.of("partition", partition), offset, topic, Schema.STRING_SCHEMA, Files.readString(file)));
          }
        }
      } catch (IOException failure) {
        throw new UncheckedIOException(failure);
      }
      return records;
    }
  }
}
