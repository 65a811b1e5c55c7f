import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.server.log.remote.metadata.storage.serialization.RemoteLogMetadataSerde;
import org.apache.kafka.server.log.remote.storage.*;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager.IndexType;

/**
 * Each argument is a folder with the settings of a storage manager, the files of a segment, and two records of __remote_log_metadata. The
 * manager copies the files as the segment "java", and reads the segment "odradek" into files and deletes it.
 */
public class RemoteStores {
    public static void main(String[] args) throws Exception {
        for (String folder : args) exchange(Path.of(folder));
        System.exit(0);
    }

    static void exchange(Path folder) throws Exception {
        Properties properties = new Properties();
        properties.load(Files.newInputStream(folder.resolve("settings")));
        Map<String, Object> settings = new HashMap<>(Map.of("node.id", 1));
        properties.forEach((name, value) -> settings.put((String) name, value));
        var manager = (RemoteStorageManager) Class.forName((String) settings.remove("class")).getConstructor().newInstance();
        manager.configure(settings);
        var serde = new RemoteLogMetadataSerde();

        var own = (RemoteLogSegmentMetadata) serde.deserialize(Files.readAllBytes(folder.resolve("java")));
        var data = new LogSegmentData(folder.resolve("log"), folder.resolve("offset"), folder.resolve("timestamp"),
            own.isTxnIdxEmpty() ? Optional.empty() : Optional.of(folder.resolve("transaction")), folder.resolve("producerSnapshot"),
            ByteBuffer.wrap(Files.readAllBytes(folder.resolve("leaderEpoch"))));
        var custom = manager.copyLogSegmentData(own, data);
        var finished = new RemoteLogSegmentMetadataUpdate(own.remoteLogSegmentId(), 1, custom, RemoteLogSegmentState.COPY_SEGMENT_FINISHED, 1);
        Files.write(folder.resolve("java"), serde.serialize(own.createWithUpdates(finished)));

        var other = (RemoteLogSegmentMetadata) serde.deserialize(Files.readAllBytes(folder.resolve("odradek")));
        save(manager.fetchLogSegment(other, 0), folder.resolve("read-log"));
        save(manager.fetchLogSegment(other, other.segmentSizeInBytes() / 2), folder.resolve("read-half"));
        var names = Map.of(IndexType.OFFSET, "offset", IndexType.TIMESTAMP, "timestamp", IndexType.PRODUCER_SNAPSHOT, "producerSnapshot",
            IndexType.LEADER_EPOCH, "leaderEpoch", IndexType.TRANSACTION, "transaction");
        for (IndexType type : IndexType.values()) {
            try {
                save(manager.fetchIndex(other, type), folder.resolve("read-" + names.get(type)));
            } catch (RemoteResourceNotFoundException missing) {
                save(InputStream.nullInputStream(), folder.resolve("read-" + names.get(type)));
            }
        }
        manager.deleteLogSegmentData(other);
    }

    static void save(InputStream stream, Path file) throws Exception {
        try (stream) {
            Files.write(file, stream.readAllBytes());
        }
    }
}
