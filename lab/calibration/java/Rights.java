import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourcePatternFilter;
import org.apache.kafka.common.resource.ResourceType;

/** An operator gives a team its rights, denies it one topic, and takes one right back. The team is served exactly in between. */
final class Rights {
  private static final String TEAM = "guest";

  private final Trial trial;
  private final Admin admin;

  Rights(Trial trial) {
    this.trial = trial;
    admin = trial.admin;
  }

  void run() throws Exception {
    trial.createTopics();
    String own = trial.topics.get(0);
    String foreign = trial.topics.get(1);
    Harm.unlessEqual(mayWrite(own), false, "a user without rights writes");
    var topics = new ResourcePattern(ResourceType.TOPIC, trial.name, PatternType.PREFIXED);
    AclBinding write = acl(topics, AclOperation.WRITE, AclPermissionType.ALLOW);
    AclBinding read = acl(topics, AclOperation.READ, AclPermissionType.ALLOW);
    AclBinding join = acl(new ResourcePattern(ResourceType.GROUP, trial.name, PatternType.LITERAL), AclOperation.READ, AclPermissionType.ALLOW);
    AclBinding denial = acl(new ResourcePattern(ResourceType.TOPIC, foreign, PatternType.LITERAL), AclOperation.ALL, AclPermissionType.DENY);
    admin.createAcls(List.of(write, read, join, denial)).all().get();
    untilDescribed(Set.of(write, read, join, denial));
    Harm.unlessEqual(described(write.toFilter()), Set.of(write), "the ACLs of a filter");
    Harm.unlessEqual(mayWrite(own), true, "a user with the right writes");
    Harm.unlessEqual(mayWrite(foreign), false, "a user writes against a denial");
    var member = trial.consumer(with(trial.loginOf(TEAM), "group.id", trial.name));
    member.subscribe(List.of(own));
    trial.until("the team reads its record", () -> !member.poll(Trial.POLL).isEmpty());
    member.close();
    var deleted = admin.deleteAcls(List.of(write.toFilter(), join.toFilter())).all().get();
    Harm.unlessEqual(Set.copyOf(deleted), Set.of(write, join), "the deleted ACLs");
    untilDescribed(Set.of(read, denial));
    Harm.unlessEqual(mayWrite(own), false, "a user writes after its right is deleted");
  }

  private static AclBinding acl(ResourcePattern resource, AclOperation operation, AclPermissionType permission) {
    return new AclBinding(resource, new AccessControlEntry("User:" + TEAM, "*", operation, permission));
  }

  private static Map<String, Object> with(Map<String, Object> settings, String key, Object value) {
    Map<String, Object> all = new HashMap<>(settings);
    all.put(key, value);
    return all;
  }

  private Set<AclBinding> described(AclBindingFilter filter) throws Exception {
    return Set.copyOf(admin.describeAcls(filter).values().get());
  }

  private void untilDescribed(Set<AclBinding> due) throws Exception {
    var ofTheTeam = new AccessControlEntryFilter("User:" + TEAM, null, AclOperation.ANY, AclPermissionType.ANY);
    trial.until("the ACLs are described", () -> described(new AclBindingFilter(ResourcePatternFilter.ANY, ofTheTeam)).equals(due));
  }

  private boolean mayWrite(String topic) throws Exception {
    // An idempotent producer would already be refused its id.
    var producer = trial.producer(with(trial.loginOf(TEAM), "enable.idempotence", false));
    return !Trial.isRefused(AuthorizationException.class, () -> producer.send(new ProducerRecord<>(topic, "a record")).get());
  }
}
