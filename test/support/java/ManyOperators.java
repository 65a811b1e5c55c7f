import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.*;

/** A member of a streams group with one operator of each kind that keeps or repartitions: test/streams/many-operators.ts is the same in TypeScript. */
public final class ManyOperators {
  public static void main(String[] args) {
    StreamsBuilder builder = new StreamsBuilder();
    Consumed<String, String> text = Consumed.with(Serdes.String(), Serdes.String());
    StreamJoined<String, String, String> joined = StreamJoined.with(Serdes.String(), Serdes.String(), Serdes.String());
    KStream<String, String> orders = builder.stream("orders", text);
    KStream<String, String> payments = builder.stream("payments", text).selectKey((key, value) -> value);
    KTable<String, String> users = builder.table("users", text);
    KTable<String, String> cities = builder.table("cities", text, Materialized.as("cities"));
    orders.outerJoin(payments, (a, b) -> a + b, JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(5), Duration.ofSeconds(1)), joined).to("out");
    users.leftJoin(cities, (a, b) -> a + b).toStream().to("out");
    users.join(cities, value -> value, (a, b) -> a + b).toStream().to("out");
    KGroupedStream<String, String> grouped = orders.groupBy((key, value) -> value, Grouped.with(Serdes.String(), Serdes.String()));
    grouped.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofSeconds(5))).count(Materialized.as("by-minute"))
        .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded())).toStream((key, value) -> key.key()).to("numbers");
    grouped.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(Duration.ofMinutes(2))).count(Materialized.as("sessions"));
    users.groupBy((key, value) -> KeyValue.pair(value, key), Grouped.with(Serdes.String(), Serdes.String())).count(Materialized.as("users-by-city"));
    builder.table("prices", text, Materialized.as(Stores.persistentVersionedKeyValueStore("prices", Duration.ofHours(1))));
    payments.repartition(Repartitioned.<String, String>as("wide").withNumberOfPartitions(5)).to("out");
    builder.globalTable("rates", text);
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", args[0], "application.id", args[1], "state.dir", args[2], "group.protocol", "streams",
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
    Topology topology = builder.build();
    KafkaStreams streams = new KafkaStreams(topology, settings);
    streams.setStateListener((now, before) -> System.out.println("STATE " + now));
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
