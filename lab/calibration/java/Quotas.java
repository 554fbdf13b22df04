import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.AlterClientQuotasOptions;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaAlteration.Op;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.quota.ClientQuotaFilterComponent;

/** An operator sets, tries and removes the quotas of two clients. One of them exceeds its rate, and learns that it is throttled. */
final class Quotas {
  private static final String WRITES = "producer_byte_rate";
  private static final String READS = "consumer_byte_rate";
  private static final double RATE = 10_000;

  private final Trial trial;

  Quotas(Trial trial) {
    this.trial = trial;
  }

  void run() throws Exception {
    trial.createTopics();
    String busy = trial.name + "-busy";
    String other = trial.name + "-other";
    alter(false, change(busy, new Op(WRITES, RATE), new Op(READS, 2 * RATE)), change(other, new Op(WRITES, 3 * RATE)));
    alter(true, change(other, new Op(WRITES, 4 * RATE)));
    untilDescribed(busy, Map.of(WRITES, RATE, READS, 2 * RATE));
    var producer = trial.producer(Map.of("client.id", busy));
    trial.until("a producer above its rate is throttled", () -> {
      Trial.write(producer, List.of(new ProducerRecord<>(trial.topics.get(0), "x".repeat((int) RATE))));
      return producer.metrics().entrySet().stream()
          .anyMatch(metric -> metric.getKey().name().equals("produce-throttle-time-max") && (double) metric.getValue().metricValue() > 0);
    });
    alter(false, change(busy, new Op(WRITES, null)));
    untilDescribed(busy, Map.of(READS, 2 * RATE));
    untilDescribed(other, Map.of(WRITES, 3 * RATE));
  }

  private static ClientQuotaEntity entity(String client) {
    return new ClientQuotaEntity(Map.of(ClientQuotaEntity.CLIENT_ID, client));
  }

  private static ClientQuotaAlteration change(String client, Op... operations) {
    return new ClientQuotaAlteration(entity(client), List.of(operations));
  }

  private void alter(boolean onlyValidates, ClientQuotaAlteration... changes) throws Exception {
    trial.admin.alterClientQuotas(List.of(changes), new AlterClientQuotasOptions().validateOnly(onlyValidates)).all().get();
  }

  private void untilDescribed(String client, Map<String, Double> due) throws Exception {
    var filter = ClientQuotaFilter.containsOnly(List.of(ClientQuotaFilterComponent.ofEntity(ClientQuotaEntity.CLIENT_ID, client)));
    trial.until("the quotas are described", () -> trial.admin.describeClientQuotas(filter).entities().get().equals(Map.of(entity(client), due)));
  }
}
