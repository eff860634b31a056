package harness;

import com.yammer.metrics.core.Gauge;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.security.authenticator.CredentialCache;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.metadata.DelegationTokenData;
import org.apache.kafka.metadata.authorizer.ClusterMetadataAuthorizer;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.test.TestUtils;

/** Supplies the ACLs, credentials and delegation tokens that a node has applied. */
final class SecurityFakes {
    private static final long TIMEOUT_MS = 60_000;
    private static final long PAUSE_MS = 20;

    static void addTo(Fake fake, Node node) {
        fake.get("authorizerPlugin", () -> authorizerPlugin(node))
            .get("credentialProvider", () -> credentialProvider(node))
            .get("tokenCache", () -> new Fake().get("tokens", () -> applied(node).delegationTokens().tokens().values().stream()
                .map(DelegationTokenData::tokenInformation).toList()));
        QuotaFakes.addTo(fake, node);
        if (node.config.getLong("connections.max.reauth.ms") > 0) registerExpiredConnections(node);
    }

    /** Returns the counts of authentications to the tests that look only for these among all metrics. */
    static List<KafkaMetric> authenticationMetrics(Node node) throws IOException {
        if (StackWalker.getInstance().walk(frames -> frames.noneMatch(frame -> frame.getClassName().endsWith("EndToEndAuthorizationTest")))) {
            throw Evidence.needsMemory("all metrics");
        }
        return Probe.ask(node, "authentications").properties().stream()
            .map(count -> QuotaFakes.metric(new MetricName(count.getKey(), "", "", Map.of()), count.getValue()::asDouble)).toList();
    }

    /** Replaces the JVM's gauge of the connections that the cluster has closed because their SASL session expired. */
    private static void registerExpiredConnections(Node node) {
        var name = new com.yammer.metrics.core.MetricName("kafka.network", "SocketServer", "ExpiredConnectionsKilledCount");
        KafkaYammerMetrics.defaultRegistry().removeMetric(name);
        KafkaYammerMetrics.defaultRegistry().newGauge(name, new Gauge<Double>() {
            @Override
            public Double value() {
                double count = 0;
                try {
                    for (Node peer : Servers.peers(node)) {
                        count += Probe.ask(peer, "authentications").path("expired-connections-killed-count").asDouble();
                    }
                } catch (IOException error) {
                    throw new UncheckedIOException(error);
                }
                return count;
            }
        });
    }

    /** Returns null without an authorizer. It only lists and changes ACLs: a decision would be Kafka's, not the node's. */
    @SuppressWarnings("unchecked")
    static Plugin<Authorizer> authorizerPlugin(Node node) {
        if (node.config.getString("authorizer.class.name").isEmpty()) return null;
        Fake fake = new Fake()
            .on("acls", arguments -> acls(node, (AclBindingFilter) arguments[0]))
            .on("createAcls", arguments -> createAcls(node, (List<AclBinding>) arguments[1]))
            .on("deleteAcls", arguments -> deleteAcls(node, (List<AclBindingFilter>) arguments[1]));
        return Plugin.wrapInstance(fake.mock(ClusterMetadataAuthorizer.class), null, "authorizer.class.name");
    }

    private static Iterable<AclBinding> acls(Node node, AclBindingFilter filter) throws Exception {
        StandardAuthorizer authorizer = new StandardAuthorizer();
        authorizer.configure(Map.of());
        authorizer.loadSnapshot(applied(node).acls().acls());
        return authorizer.acls(filter);
    }

    private static List<?> createAcls(Node controller, List<AclBinding> acls) throws Exception {
        var data = new CreateAclsRequestData().setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        CreateAclsResponse response = Requests.sendToController(new CreateAclsRequest.Builder(data).build(), controller);
        response.results().forEach(result -> Errors.forCode(result.errorCode()).maybeThrow());
        return response.results().stream().map(result -> CompletableFuture.completedFuture(AclCreateResult.SUCCESS)).toList();
    }

    private static List<?> deleteAcls(Node controller, List<AclBindingFilter> filters) throws Exception {
        var data = new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        DeleteAclsResponse response = Requests.sendToController(new DeleteAclsRequest.Builder(data).build(), controller);
        response.filterResults().forEach(result -> Errors.forCode(result.errorCode()).maybeThrow());
        return response.filterResults().stream()
            .map(result -> result.matchingAcls().stream()
                .map(acl -> new AclDeleteResult.AclBindingDeleteResult(DeleteAclsResponse.aclBinding(acl))).toList())
            .map(deleted -> CompletableFuture.completedFuture(new AclDeleteResult(deleted))).toList();
    }

    /** Returns a real provider with a fake cache, because tests read the cache from a field. */
    private static CredentialProvider credentialProvider(Node node) throws ReflectiveOperationException {
        Fake cache = new Fake().on("cache", mechanism -> new Fake().on("get", user -> {
            var users = applied(node).scram().mechanisms().get(ScramMechanism.fromMechanismName((String) mechanism[0]));
            return users == null || !users.containsKey(user[0]) ? null : users.get(user[0]).toCredential();
        }));
        CredentialProvider provider = new CredentialProvider(List.of(), null);
        var field = CredentialProvider.class.getField("credentialCache");
        field.setAccessible(true);
        field.set(provider, cache.mock(CredentialCache.class));
        return provider;
    }

    /** Returns the node's metadata once it is in effect. The log of a node with only TLS listeners can be ahead. */
    private static MetadataImage applied(Node node) throws Exception {
        MetadataImage image = node.metadata.image();
        TestUtils.waitForCondition(
            () -> !Probe.reaches(node) || Probe.ask(node, "applied_offset").asLong() >= image.offset(),
            TIMEOUT_MS, PAUSE_MS, () -> "node " + node.id + " does not apply its metadata log");
        return image;
    }
}
