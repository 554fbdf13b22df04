import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.AlterConfigPolicy;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/** Gives Apache Kafka the limits of a hosted service. The broker's settings {@code policy.*} choose them. */
public class TopicPolicy implements CreateTopicPolicy, AlterConfigPolicy {
    private List<String> allowedConfigs;
    private Long longestRetention;
    private Short replicas;

    @Override
    public void configure(Map<String, ?> settings) {
        if (settings.get("policy.configs") instanceof String names) {
            allowedConfigs = List.of(names.split(","));
        }
        if (settings.get("policy.retention.ms") instanceof String longest) {
            longestRetention = Long.valueOf(longest);
        }
        if (settings.get("policy.replicas") instanceof String count) {
            replicas = Short.valueOf(count);
        }
    }

    @Override
    public void validate(CreateTopicPolicy.RequestMetadata topic) {
        if (topic.topic().startsWith("__")) {
            return;
        }
        // The factor is null if the request names the nodes itself.
        if (replicas != null && !replicas.equals(topic.replicationFactor())) {
            throw new PolicyViolationException("the replication factor must be " + replicas);
        }
        check(topic.configs());
    }

    @Override
    public void validate(AlterConfigPolicy.RequestMetadata change) {
        // Apache Kafka also asks this policy when it creates a topic.
        if (change.resource().type() == ConfigResource.Type.TOPIC && !change.resource().name().startsWith("__")) {
            check(change.configs());
        }
    }

    private void check(Map<String, String> configs) {
        for (String name : configs.keySet()) {
            if (allowedConfigs != null && !allowedConfigs.contains(name)) {
                throw new PolicyViolationException(name + " cannot be set");
            }
        }
        String retention = configs.get("retention.ms");
        if (longestRetention != null && retention != null && retention.trim().matches("-?\\d{1,18}")) {
            long asked = Long.parseLong(retention.trim());
            if (asked < 0 || asked > longestRetention) {
                throw new PolicyViolationException("retention.ms must be from 0 to " + longestRetention);
            }
        }
    }

    @Override
    public void close() {}
}
