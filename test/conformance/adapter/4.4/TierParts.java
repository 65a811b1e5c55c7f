package conformance;

import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.log.remote.metadata.storage.serialization.RemoteLogMetadataSerde;
import org.apache.kafka.server.log.remote.storage.*;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorageEvent.EventType;

/**
 * The tier of a broker. Kafka's LocalTieredStorage reads the folder that the node writes. Its listeners hear of a
 * copy or a deletion when the node has recorded that as finished in __remote_log_metadata. Reads leave no record.
 */
final class TierParts {
    private static final long POLL_INTERVAL_NS = 100_000_000;
    private static final Map<RemoteLogSegmentState, EventType> EVENTS = Map.of(
        RemoteLogSegmentState.COPY_SEGMENT_FINISHED, EventType.COPY_SEGMENT,
        RemoteLogSegmentState.DELETE_SEGMENT_FINISHED, EventType.DELETE_SEGMENT);

    private static final Map<Node, TierParts> tiers = new ConcurrentHashMap<>();

    private final Node node;
    private final LocalTieredStorage storage = new LocalTieredStorage();
    private final Map<RemoteLogSegmentId, RemoteLogSegmentMetadata> segments = new HashMap<>();
    private final Set<List<Object>> announced = new HashSet<>();

    private TierParts(Node node) {
        this.node = node;
        Map<String, Object> originals = node.settings.originals;
        Object folder = originals.get(originals.get("remote.log.storage.manager.impl.prefix") + "dir");
        if (folder == null) throw Attempt.missingPart("RemoteLogManager");

        storage.configure(Map.of("dir", folder, "node.id", node.id()));
    }

    static Object remoteLogManager(Node node) throws Exception {
        TierParts tier = tiers.computeIfAbsent(node, TierParts::new);
        return new StandIn().on("storageManager", args -> tier.storage).as(RemoteLogManager.class);
    }

    static void startThread() {
        Thread poller = new Thread(TierParts::pollForever, "tier-events");
        poller.setDaemon(true);
        poller.start();
    }

    private static void pollForever() {
        while (true) {
            LockSupport.parkNanos(POLL_INTERVAL_NS);
            tiers.keySet().retainAll(Node.all());
            for (TierParts tier : tiers.values()) {
                try {
                    tier.readMetadataTopic();
                } catch (IOException removedMeanwhile) {
                    // The next poll reads the files that are there then.
                } catch (ReflectiveOperationException e) {
                    throw new IllegalStateException(e);
                }
            }
        }
    }

    /** The tests replicate the topic to every broker, so the node's own directories have all of it. */
    private void readMetadataTopic() throws IOException, ReflectiveOperationException {
        List<File> files = node.settings.logDirs().stream()
            .map(dir -> dir.listFiles((parent, name) -> name.matches("__remote_log_metadata-\\d+")))
            .filter(Objects::nonNull)
            .flatMap(Arrays::stream)
            .flatMap(folder -> LogParts.segments(folder).stream())
            .toList();

        var serde = new RemoteLogMetadataSerde();
        for (File file : files) {
            for (var record : Release.records(ByteBuffer.wrap(Files.readAllBytes(file.toPath()))).records()) {
                if (record.hasValue()) follow(serde.deserialize(Utils.toArray(record.value())));
            }
        }
    }

    private void follow(RemoteLogMetadata metadata) throws ReflectiveOperationException {
        if (metadata instanceof RemoteLogSegmentMetadata segment) segments.put(segment.remoteLogSegmentId(), segment);
        if (!(metadata instanceof RemoteLogSegmentMetadataUpdate update) || update.brokerId() != node.id()) return;

        EventType type = EVENTS.get(update.state());
        RemoteLogSegmentId id = update.remoteLogSegmentId();
        if (type == null || !announced.add(List.of(type, id))) return;

        var listeners = LocalTieredStorage.class.getDeclaredField("storageListeners");
        listeners.setAccessible(true);
        var event = LocalTieredStorageEvent.newBuilder(node.id(), type, announced.size(), id);
        ((LocalTieredStorageListener) listeners.get(storage)).onStorageEvent(event.withMetadata(segments.get(id)).build());
    }
}
