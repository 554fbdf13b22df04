import java.io.File;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.errors.NotFoundException;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorStateInfo;

/** Runs a worker that copies a topic to files and those to another topic: BOOTSTRAP NAME. */
public final class Worker {
  private static final String TEXT = "org.apache.kafka.connect.storage.StringConverter";

  private Worker() {}

  public static void main(String[] args) throws Exception {
    Stop.atAnyFailure();
    // Connect has logged the cause, and an orderly end would log errors of its own.
    Exit.setExitProcedure((status, message) -> Runtime.getRuntime().halt(status));
    String name = args[1];
    Map<String, String> config = new HashMap<>(Map.of(
        "bootstrap.servers", args[0],
        "group.id", name,
        "listeners", "http://127.0.0.1:0",
        "plugin.discovery", "service_load",
        "key.converter", TEXT,
        "value.converter", TEXT,
        "exactly.once.source.support", "enabled",
        "scheduled.rebalance.max.delay.ms", "0",
        "offset.flush.interval.ms", "500",
        "consumer.session.timeout.ms", "6000"));
    for (String store : new String[] {"config", "offset", "status"}) {
      config.put(store + ".storage.topic", name + "-" + store);
      config.put(store + ".storage.replication.factor", "-1");
    }
    config.putAll(Map.of("offset.storage.partitions", "2", "status.storage.partitions", "2"));
    Herder herder = new ConnectDistributed().startConnect(config).herder();
    Map<String, Map<String, String>> connectors = Map.of(
        "spool", Map.of("connector.class", "Spool", "topics", name + "-input", "consumer.override.group.id", name + "-spool"),
        "unspool", Map.of("connector.class", "Unspool", "topic", name + "-output", "exactly.once.support", "required"));
    connectors.forEach((connector, own) -> {
      Map<String, String> all = new HashMap<>(own);
      all.put("name", connector);
      // After the kill, the worker finds its connectors in the config topic.
      if (new File(connector + ".created").exists()) {
        return;
      }
      herder.putConnectorConfig(connector, all, true, (failure, created) -> {
        if (failure != null) {
          Stop.because(failure);
        }
        new File(connector + ".created").mkdir();
      });
    });
    while (true) {
      Thread.sleep(200);
      connectors.keySet().forEach(connector -> stopIfFailed(herder, connector));
    }
  }

  private static void stopIfFailed(Herder herder, String connector) {
    try {
      for (ConnectorStateInfo.TaskState task : herder.connectorStatus(connector).tasks()) {
        if (task.state().equals("FAILED")) {
          String trace = "Caused by: " + task.trace();
          Stop.because(trace.substring(trace.lastIndexOf("Caused by: ") + "Caused by: ".length()));
        }
      }
    } catch (NotFoundException notYet) {
      // It has not started.
    }
  }
}
