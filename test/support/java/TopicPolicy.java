// The topic policy of the restricted cluster, for Apache Kafka. test/cluster/restricted/policy.ts has the same rules.
import java.util.Map;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.AlterConfigPolicy;
import org.apache.kafka.server.policy.CreateTopicPolicy;

public class TopicPolicy implements CreateTopicPolicy, AlterConfigPolicy {
    private static final long RETENTION_MS_MAX = 14 * 86_400_000L;
    private static final int PARTITIONS_MAX = 32;

    @Override
    public void validate(CreateTopicPolicy.RequestMetadata topic) {
        checkRetention(topic.configs());
        if (topic.numPartitions() != null && topic.numPartitions() > PARTITIONS_MAX) {
            throw new PolicyViolationException("Policy: a topic has at most " + PARTITIONS_MAX + " partitions");
        }
    }

    @Override
    public void validate(AlterConfigPolicy.RequestMetadata change) {
        if (change.resource().type() == ConfigResource.Type.TOPIC) checkRetention(change.configs());
    }

    private static void checkRetention(Map<String, String> configs) {
        String text = configs.get("retention.ms");
        long retentionMs = text == null ? 0 : Long.parseLong(text);
        if (retentionMs < 0 || retentionMs > RETENTION_MS_MAX) {
            throw new PolicyViolationException("Policy: retention.ms must be from 0 to " + RETENTION_MS_MAX);
        }
    }

    @Override
    public void configure(Map<String, ?> configs) {}

    @Override
    public void close() {}
}
