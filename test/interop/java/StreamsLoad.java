import java.nio.file.*;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.*;

/** SCENARIO BROKERS RECORDS APPLICATION STATE_DIR: runs a topology of bench/clients/streams.ts and says how fast. */
public final class StreamsLoad {
  static final AtomicLong count = new AtomicLong();
  static final com.sun.management.OperatingSystemMXBean system =
      (com.sun.management.OperatingSystemMXBean) java.lang.management.ManagementFactory.getOperatingSystemMXBean();
  static long startNs;
  static long startCpu;

  static void begin() {
    System.out.println("first");
    startNs = System.nanoTime();
    startCpu = system.getProcessCpuTime();
  }

  static void end(long records) {
    double seconds = (System.nanoTime() - startNs) / 1e9;
    double cpu = (system.getProcessCpuTime() - startCpu) / 1e9;
    long kilobytes = 0;
    try {
      for (String line : Files.readAllLines(Path.of("/proc/self/status")))
        if (line.startsWith("VmRSS:")) kilobytes = Long.parseLong(line.replaceAll("\\D", ""));
    } catch (java.io.IOException error) { throw new java.io.UncheckedIOException(error); }
    System.out.println(String.format(Locale.ROOT, "{\"recordsPerSecond\":%.0f,\"recordsPerCpuSecond\":%.0f,\"megabytes\":%d}",
        records / seconds, records / cpu, kilobytes * 1024 / 1000000));
    Runtime.getRuntime().halt(0);
  }

  public static void main(String[] args) {
    long records = Long.parseLong(args[2]);
    StreamsBuilder builder = new StreamsBuilder();
    Consumed<String, String> text = Consumed.with(Serdes.String(), Serdes.String());
    ForeachAction<Object, Object> counted = (key, value) -> {
      // The first task that is restored processes records, which must not start the clock again.
      if (args[0].equals("restore")) return;
      long now = count.incrementAndGet();
      if (now == 1) begin();
      if (now == records) end(records);
    };
    Materialized<String, Long, KeyValueStore<org.apache.kafka.common.utils.Bytes, byte[]>> counts =
        Materialized.<String, Long, KeyValueStore<org.apache.kafka.common.utils.Bytes, byte[]>>as("counts").withKeySerde(Serdes.String()).withValueSerde(Serdes.Long());
    switch (args[0]) {
      case "map" -> builder.stream("words", text).filter((key, value) -> !value.endsWith("7")).mapValues(value -> value + "!")
          .peek(counted).to("out", Produced.with(Serdes.String(), Serdes.String()));
      case "count", "restore" -> builder.stream("words", text).peek(counted).groupByKey(Grouped.with(Serdes.String(), Serdes.String())).count(counts);
      case "join", "wide" -> builder.stream("words", text).join(builder.stream("others", text), (a, b) -> a + b,
          JoinWindows.ofTimeDifferenceWithNoGrace(java.time.Duration.ofMillis(args[0].equals("wide") ? 20_000 : 2)),
          StreamJoined.with(Serdes.String(), Serdes.String(), Serdes.String())).foreach(counted);
      default -> throw new IllegalArgumentException(args[0]);
    }
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", args[1], "application.id", args[3], "state.dir", args[4]));
    settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    if (args[0].equals("restore")) {
      long total = records;
      AtomicLong restored = new AtomicLong();
      streams.setGlobalStateRestoreListener(new StateRestoreListener() {
        public void onRestoreStart(TopicPartition partition, String store, long start, long end) { if (startNs == 0) begin(); }
        public void onBatchRestored(TopicPartition partition, String store, long end, long number) {}
        public void onRestoreEnd(TopicPartition partition, String store, long number) { if (restored.addAndGet(number) >= total) end(total); }
      });
    }
    streams.start();
  }
}
