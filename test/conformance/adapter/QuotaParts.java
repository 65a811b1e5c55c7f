package conformance;

import java.util.*;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.image.ClientQuotaImage;

/**
 * Lets the tests of throttling wait until a node has a quota. They then check its effect on their clients. Tests that
 * only look up a quota get no answer, because they would check the lookup below in place of Odradek's.
 */
final class QuotaParts {
    private static final String TESTS_OF_THROTTLING = ".*(ClientId|User|Mutation)QuotaTest#.*";
    /** The name of the default user or client. */
    private static final String DEFAULT = null;

    static StandIn of(Node node) {
        if (!Attempt.current.test.matches(TESTS_OF_THROTTLING)) return new StandIn();

        return new StandIn()
            .on("produce", args -> manager(node, "producer_byte_rate"))
            .on("fetch", args -> manager(node, "consumer_byte_rate"))
            .on("request", args -> manager(node, "request_percentage"))
            .on("controllerMutation", args -> manager(node, "controller_mutation_rate"));
    }

    private static StandIn manager(Node node, String quotaName) {
        return new StandIn().on("quota", args -> {
            String user = args[0] instanceof KafkaPrincipal principal ? principal.getName() : (String) args[0];
            Map<ClientQuotaEntity, ClientQuotaImage> quotas = node.metadata.image().clientQuotas().entities();
            double bound = byPrecedence(user, (String) args[1]).stream()
                .filter(quotas::containsKey)
                .map(entity -> Release.quotas(quotas.get(entity)).get(quotaName))
                .filter(Objects::nonNull)
                .findFirst()
                .orElse((double) Long.MAX_VALUE);
            return Quota.upperBound(bound);
        });
    }

    private static List<ClientQuotaEntity> byPrecedence(String user, String clientId) {
        List<ClientQuotaEntity> entities = new ArrayList<>();
        for (String userName : Arrays.asList(user, DEFAULT)) {
            for (String clientName : Arrays.asList(clientId, DEFAULT)) {
                Map<String, String> both = new HashMap<>();
                both.put(ClientQuotaEntity.USER, userName);
                both.put(ClientQuotaEntity.CLIENT_ID, clientName);
                entities.add(new ClientQuotaEntity(both));
            }
            entities.add(new ClientQuotaEntity(Collections.singletonMap(ClientQuotaEntity.USER, userName)));
        }

        for (String clientName : Arrays.asList(clientId, DEFAULT)) {
            entities.add(new ClientQuotaEntity(Collections.singletonMap(ClientQuotaEntity.CLIENT_ID, clientName)));
        }
        return entities;
    }
}
