// StreamsLoad WORKLOAD GUARANTEE BROKERS RECORDS STATE_DIR: the twin of streams.ts, with Jackson's trees as values and
// RocksDB's defaults. It speaks the protocol of worker.ts.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.WindowStore;

public class StreamsLoad {
  static final ObjectMapper mapper = new ObjectMapper();
  static final Duration HOUR = Duration.ofHours(1), GRACE = Duration.ofMinutes(1);
  static CountDownLatch finished;
  static long seen, records;

  public static class Json implements Serde<JsonNode> {
    public Serializer<JsonNode> serializer() {
      return (topic, value) -> {
        try {
          return value == null ? null : mapper.writeValueAsBytes(value);
        } catch (IOException error) {
          throw new UncheckedIOException(error);
        }
      };
    }

    public Deserializer<JsonNode> deserializer() {
      return (topic, bytes) -> {
        try {
          return bytes == null ? null : mapper.readTree(bytes);
        } catch (IOException error) {
          throw new UncheckedIOException(error);
        }
      };
    }
  }

  static void count(String key, JsonNode value) {
    if (++seen == records) finished.countDown();
  }

  static KStream<String, JsonNode> read(StreamsBuilder builder, String topic) {
    return builder.<String, JsonNode>stream(topic).peek(StreamsLoad::count);
  }

  static KTable<String, JsonNode> readTable(StreamsBuilder builder, String topic) {
    return builder.table(topic, Materialized.as(topic));
  }

  static JsonNode add(String key, JsonNode order, JsonNode total) {
    return mapper.createObjectNode()
        .put("count", total.get("count").asInt() + 1)
        .put("cents", total.get("cents").asLong() + order.get("cents").asLong())
        .put("last", order.get("id").asText())
        .set("address", order.get("address"));
  }

  static JsonNode merge(JsonNode left, JsonNode right) {
    return mapper.createObjectNode()
        .put("id", left.get("id").asText())
        .put("cents", left.get("cents").asLong() + right.get("cents").asLong())
        .set("address", right.get("address"));
  }

  static KTable<Windowed<String>, JsonNode> aggregate(StreamsBuilder builder, Duration size) {
    var store = Materialized.<String, JsonNode, WindowStore<Bytes, byte[]>>as("totals");
    return read(builder, "left")
        .groupByKey()
        .windowedBy(TimeWindows.ofSizeAndGrace(size, GRACE))
        .aggregate(
            () -> mapper.createObjectNode().put("count", 0).put("cents", 0),
            StreamsLoad::add,
            store.withKeySerde(Serdes.String()).withValueSerde(new Json()));
  }

  static KStream<String, JsonNode> flatten(KTable<Windowed<String>, JsonNode> totals) {
    return totals.toStream().selectKey((key, total) -> key.key() + "@" + key.window().start());
  }

  static KStream<String, JsonNode> build(StreamsBuilder builder, String workload) {
    ValueJoiner<JsonNode, JsonNode, JsonNode> merge = StreamsLoad::merge;
    return switch (workload) {
      case "window" -> flatten(aggregate(builder, HOUR));
      case "suppress" -> flatten(aggregate(builder, Duration.ofMinutes(5))
          .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded())));
      case "join" -> read(builder, "left")
          .join(read(builder, "right"), merge, JoinWindows.ofTimeDifferenceWithNoGrace(HOUR));
      case "lookup" -> read(builder, "left").join(readTable(builder, "right"), merge);
      case "tables" -> readTable(builder, "left")
          .join(readTable(builder, "right"), merge)
          .toStream()
          .peek(StreamsLoad::count);
      case "foreign" -> readTable(builder, "left")
          .join(readTable(builder, "right"), (JsonNode order) -> order.get("customer").asText(), merge)
          .toStream()
          .peek(StreamsLoad::count);
      default -> throw new IllegalArgumentException(workload);
    };
  }

  public static void main(String[] args) throws Exception {
    records = Long.parseLong(args[3]);
    Properties settings = new Properties();
    settings.put("processing.guarantee", args[1]);
    settings.put("bootstrap.servers", args[2]);
    settings.put("state.dir", args[4]);
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Json.class);
    if (args[0].equals("tables") || args[0].equals("foreign")) settings.put("statestore.cache.max.bytes", 0);

    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null;) {
      String id = line.split(" ")[1];
      settings.put("application.id", id);
      seen = 0;
      finished = new CountDownLatch(1);
      StreamsBuilder builder = new StreamsBuilder();
      build(builder, args[0]).to(id + ".out");
      KafkaStreams streams = new KafkaStreams(builder.build(), settings);
      streams.setStateListener((state, previous) -> {
        if (state == KafkaStreams.State.ERROR) System.exit(1);
      });
      streams.start();
      while (streams.state() != KafkaStreams.State.RUNNING) Thread.sleep(2);
      System.out.println("step {}");

      lines.readLine();
      finished.await();
      streams.close();
      System.out.println("step {\"count\":" + records + "}");

      lines.readLine();
      streams.cleanUp();
      System.out.println("step {}");
    }
  }
}
