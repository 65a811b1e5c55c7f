import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** Counts the words of `lines`, in total and by day, until it is ended. test/streams/java-handover.e2e.ts has the same program. */
public final class WordCount {
  public static void main(String[] args) {
    StreamsBuilder builder = new StreamsBuilder();
    KGroupedStream<String, String> words = builder.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
        .flatMapValues(line -> Arrays.asList(line.split(" ")))
        .groupBy((key, word) -> word, Grouped.with("words", Serdes.String(), Serdes.String()));
    words.count(Materialized.<String, Long, org.apache.kafka.streams.state.KeyValueStore<org.apache.kafka.common.utils.Bytes, byte[]>>as("words")
            .withKeySerde(Serdes.String()).withValueSerde(Serdes.Long()))
        .toStream().to("counts", Produced.with(Serdes.String(), Serdes.Long()));
    words.windowedBy(TimeWindows.ofSizeWithNoGrace(java.time.Duration.ofDays(1))).count(Materialized.as("days"))
        .toStream((window, count) -> window.key()).to("daily-counts", Produced.with(Serdes.String(), Serdes.Long()));
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", args[0], "application.id", args[1], "state.dir", args[2], "commit.interval.ms", "100",
        "statestore.cache.max.bytes", "0", "processing.guarantee", args[3]));
    settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
    settings.put("group.protocol", args[4]);
    if (args[4].equals("classic")) {
      settings.put(StreamsConfig.consumerPrefix("session.timeout.ms"), "6000");
      settings.put(StreamsConfig.consumerPrefix("heartbeat.interval.ms"), "500");
      settings.put(StreamsConfig.consumerPrefix("internal.leave.group.on.close"), "true");
    }
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setStateListener((now, before) -> System.out.println("STATE " + now));
    Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP))));
    streams.start();
  }
}
