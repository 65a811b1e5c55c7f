package conformance;

import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.metadata.NoOpRecord;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.image.*;
import org.apache.kafka.metadata.MetadataRecordSerde;

/**
 * Replays the metadata log in a node's directory with Kafka's code. What a test reads here proves that the node has
 * the record, and not that the record has its effect.
 */
final class MetadataReplay {
    /** A record that is not committed is never applied. */
    private static final long APPLY_WAIT_MS_MAX = 2_000;

    final File folder;
    private final Node node;
    private final Release.Cache cache;
    private final Map<File, Integer> bytesRead = new HashMap<>();
    private MetadataImage image = MetadataImage.EMPTY;

    MetadataReplay(Node node) {
        this.node = node;
        folder = new File(node.config.metadataLogDir(), "__cluster_metadata-0");
        cache = new Release.Cache(node.id());
        Release.allowDynamicSettings(node.config);
    }

    synchronized MetadataImage image() throws Exception {
        for (File segment : LogParts.segments(folder)) {
            if (segment.length() > bytesRead.getOrDefault(segment, 0)) replayRest(segment);
        }
        return image;
    }

    /** Kafka's MetadataCache, up to date at the time of this call. */
    Object cache() throws Exception {
        image();
        return cache.inner;
    }

    Properties settings(ConfigResource.Type type, String name) throws Exception {
        return image().configs().configProperties(new ConfigResource(type, name));
    }

    private void replayRest(File segment) throws Exception {
        ByteBuffer rest = ByteBuffer.wrap(Files.readAllBytes(segment.toPath()))
            .position(bytesRead.getOrDefault(segment, 0))
            .slice();
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        MetadataProvenance end = image.provenance();
        long lastChangeOffset = -1;

        for (var batch : Release.records(rest).batches()) {
            end = new MetadataProvenance(batch.lastOffset(), batch.partitionLeaderEpoch(), batch.maxTimestamp(), true);
            bytesRead.merge(segment, batch.sizeInBytes(), Integer::sum);
            if (batch.isControlBatch()) continue;

            for (var record : batch) {
                var value = new ByteBufferAccessor(record.value());
                ApiMessage message = MetadataRecordSerde.INSTANCE.read(value, record.valueSize()).message();
                if (changesNothing(message)) continue;

                delta.replay(message);
                lastChangeOffset = record.offset();
            }
        }

        if (lastChangeOffset >= 0) awaitApplied(lastChangeOffset);
        image = delta.apply(end);
        cache.inner.setImage(image);
        if (changesBrokerSettings(delta)) updateBrokerSettings();
    }

    private static boolean changesNothing(ApiMessage message) {
        return message instanceof NoOpRecord || message.getClass().getSimpleName().endsWith("TransactionRecord");
    }

    /** A node writes a record before it applies it, and tests go on as soon as they see it here. */
    private void awaitApplied(long offset) throws InterruptedException {
        long deadlineMs = System.currentTimeMillis() + APPLY_WAIT_MS_MAX;
        while (System.currentTimeMillis() < deadlineMs) {
            boolean isBehind = Scrape.of(node).stream()
                .filter(sample -> sample.name().matches(".*_last_?applied_?record_?offset"))
                .anyMatch(sample -> sample.value() < offset);
            if (!isBehind) return;
            Thread.sleep(20);
        }
    }

    private static boolean changesBrokerSettings(MetadataDelta delta) {
        return delta.configsDelta() != null && delta.configsDelta().changes().keySet().stream()
            .anyMatch(resource -> resource.type() == ConfigResource.Type.BROKER);
    }

    private void updateBrokerSettings() {
        var ofCluster = new ConfigResource(ConfigResource.Type.BROKER, "");
        var ofNode = new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(node.id()));
        node.config.dynamicConfig().updateDefaultConfig(image.configs().configProperties(ofCluster), false);
        node.config.dynamicConfig().updateBrokerConfig(node.id(), image.configs().configProperties(ofNode), false);
    }
}
