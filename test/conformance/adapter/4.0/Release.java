package conformance;

import java.nio.ByteBuffer;
import java.util.Map;
import kafka.server.KafkaConfig;
import kafka.server.metadata.KRaftMetadataCache;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.image.ClientQuotaImage;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.KRaftVersion;

/** What the adapter uses and the releases of Kafka differ in, as 4.0 has it. */
final class Release {
    /** The extensions of JUnit that are taken from the class path. Kafka's own would claim all parameterized tests. */
    static final String EXTENSIONS = "conformance.*";

    static final class Cache {
        final KRaftMetadataCache inner;

        Cache(int nodeId) {
            inner = new KRaftMetadataCache(nodeId, () -> KRaftVersion.KRAFT_VERSION_0);
        }
    }

    static MemoryRecords records(ByteBuffer bytes) {
        return MemoryRecords.readableRecords(bytes);
    }

    static Map<String, Double> quotas(ClientQuotaImage image) {
        return image.quotaMap();
    }

    static void allowDynamicSettings(KafkaConfig config) {
        config.dynamicConfig().initialize(scala.Option.empty());
    }

    static Object remoteLogManager(Node node) {
        throw Attempt.missingPart("RemoteLogManager");
    }

    static void startThreads() { }

    static Object authorizerPlugin(Authorizer authorizer) {
        return authorizer;
    }
}
