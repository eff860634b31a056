package harness;

import java.util.Map;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Authorizer;

/** Supplies the ACLs and credentials that a node has applied. */
final class SecurityFakes {
    static void addTo(Fake fake, Node node) {
        fake.get("authorizerPlugin", () -> node.config.getString("authorizer.class.name").isEmpty() ? null : plugin(node));
    }

    /** Supplies only the list of ACLs. A decision would be Kafka's, not the node's. */
    private static Plugin<Authorizer> plugin(Node node) {
        Fake fake = new Fake().on("acls", arguments -> {
            StandardAuthorizer authorizer = new StandardAuthorizer();
            authorizer.configure(Map.of());
            authorizer.loadSnapshot(node.metadata.image().acls().acls());
            return authorizer.acls((org.apache.kafka.common.acl.AclBindingFilter) arguments[0]);
        });
        return Plugin.wrapInstance(fake.mock(Authorizer.class), null, "authorizer.class.name");
    }
}
