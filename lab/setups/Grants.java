import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/** Usage: Grants ADDRESS USER TYPE:PREFIX:OPERATION... Creates the ACLs through a listener without a login. */
public class Grants {
    public static void main(String[] arguments) throws Exception {
        List<AclBinding> acls = new ArrayList<>();
        for (String grant : List.of(arguments).subList(2, arguments.length)) {
            String[] parts = grant.split(":");
            ResourceType type = ResourceType.valueOf(constant(parts[0]));
            PatternType pattern = type == ResourceType.CLUSTER ? PatternType.LITERAL : PatternType.PREFIXED;
            AclOperation operation = AclOperation.valueOf(constant(parts[2]));
            var entry = new AccessControlEntry("User:" + arguments[1], "*", operation, AclPermissionType.ALLOW);
            acls.add(new AclBinding(new ResourcePattern(type, parts[1], pattern), entry));
        }
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", arguments[0]))) {
            admin.createAcls(acls).all().get();
            while (admin.describeAcls(AclBindingFilter.ANY).values().get().size() < acls.size()) {
                Thread.sleep(50);
            }
        }
    }

    /** Turns AlterConfigs into ALTER_CONFIGS. */
    private static String constant(String name) {
        return name.replaceAll("(?<=[a-z])(?=[A-Z])", "_").toUpperCase(Locale.ROOT);
    }
}
