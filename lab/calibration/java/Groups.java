import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.FencedInstanceIdException;
import org.apache.kafka.common.errors.GroupNotEmptyException;

/** A static member is replaced without a rebalance. A tool then lists and describes the group, empties it, and deletes it. */
final class Groups {
  private final Trial trial;
  private final Admin admin;
  private final String group;
  /** By instance id. */
  private final Map<String, KafkaConsumer<String, String>> members = new HashMap<>();
  private int revocations;

  Groups(Trial trial) {
    this.trial = trial;
    admin = trial.admin;
    group = trial.name;
  }

  void run() throws Exception {
    List<TopicPartition> partitions = trial.createTopics();
    join("a");
    join("b");
    Map<String, Set<TopicPartition>> shares = share(partitions);
    KafkaConsumer<String, String> replaced = members.get("a");
    int before = revocations;
    join("a");
    Harm.unlessEqual(share(partitions), shares, "the partitions after a restart");
    Harm.unlessEqual(revocations, before, "the revocations after a restart");
    trial.until("the replaced member is fenced", () -> Trial.isRefused(FencedInstanceIdException.class, () -> replaced.poll(Trial.POLL)));
    Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
    partitions.forEach(partition -> offsets.put(partition, new OffsetAndMetadata(0)));
    members.get("b").commitSync(offsets);
    inspect(shares);
    remove("a");
    share(partitions);
    remove("b");
    delete(partitions);
  }

  private void join(String instance) {
    var member = trial.consumer(Map.of("group.id", group, "group.instance.id", instance));
    member.subscribe(trial.topics, new ConsumerRebalanceListener() {
      @Override
      public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        revocations++;
      }

      @Override
      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
    });
    members.put(instance, member);
  }

  /** Polls until each member has partitions, and each partition one member. */
  private Map<String, Set<TopicPartition>> share(List<TopicPartition> partitions) throws Exception {
    Map<String, Set<TopicPartition>> shares = new HashMap<>();
    trial.until("the members share the partitions", () -> {
      members.values().forEach(member -> member.poll(Trial.POLL));
      members.forEach((instance, member) -> shares.put(instance, member.assignment()));
      List<TopicPartition> owned = shares.values().stream().flatMap(Set::stream).toList();
      return owned.size() == partitions.size() && owned.containsAll(partitions) && !shares.containsValue(Set.of());
    });
    return shares;
  }

  private void inspect(Map<String, Set<TopicPartition>> shares) throws Exception {
    Harm.unlessEqual(isListed(ListGroupsOptions.forConsumerGroups()), true, "the group is listed");
    ConsumerGroupDescription described = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
    Harm.unlessEqual(described.groupState(), GroupState.STABLE, "the state");
    Harm.unlessEqual(described.partitionAssignor(), "range", "the assignor");
    Map<String, Set<TopicPartition>> shown = new HashMap<>();
    described.members().forEach(member -> shown.put(member.consumerId(), member.assignment().topicPartitions()));
    Map<String, Set<TopicPartition>> due = new HashMap<>();
    shares.forEach((instance, share) -> due.put(members.get(instance).groupMetadata().memberId(), share));
    Harm.unlessEqual(shown, due, "the described members");
    boolean isRefused = Trial.isRefused(GroupNotEmptyException.class, () -> admin.deleteConsumerGroups(List.of(group)).all().get());
    Harm.unlessEqual(isRefused, true, "a group with members outlasts its deletion");
  }

  private boolean isListed(ListGroupsOptions options) throws Exception {
    return admin.listGroups(options).all().get().stream().anyMatch(listed -> listed.groupId().equals(group));
  }

  /** A static member does not leave when it closes. */
  private void remove(String instance) throws Exception {
    members.remove(instance).close();
    var options = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove(instance)));
    admin.removeMembersFromConsumerGroup(group, options).all().get();
  }

  private void delete(List<TopicPartition> partitions) throws Exception {
    Set<TopicPartition> deleted = Set.of(partitions.get(0), partitions.get(1), partitions.get(2));
    admin.deleteConsumerGroupOffsets(group, deleted).all().get();
    Set<TopicPartition> kept = new HashSet<>(partitions);
    kept.removeAll(deleted);
    Harm.unlessEqual(committed(), kept, "the partitions with an offset");
    admin.deleteConsumerGroups(List.of(group)).all().get();
    Harm.unlessEqual(committed(), Set.of(), "the offsets of a deleted group");
    Harm.unlessEqual(isListed(new ListGroupsOptions()), false, "a deleted group is listed");
  }

  private Set<TopicPartition> committed() throws Exception {
    return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().keySet();
  }
}
