import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/** Two instances of an application with group.protocol=streams count words; the second one is a static member. The test that runs it restarts the broker at each "ready". */
public final class StreamsGroup {
  static final int KEYS = 11;
  static final int PARTITIONS = 3;
  static String bootstrap;

  static void check(boolean condition, String what) { if (!condition) throw new AssertionError(what); }

  static void write(int from, int to) {
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
      for (int i = from; i < to; i++) producer.send(new ProducerRecord<>("words", Integer.toString(i), "word" + i % KEYS));
    }
  }

  static KafkaStreams start(String stateDir, String instanceId) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream("words", Consumed.with(Serdes.String(), Serdes.String()))
        .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
        .count(Materialized.as("counts"))
        .toStream().to("counted", Produced.with(Serdes.String(), Serdes.Long()));
    Properties settings = new Properties();
    settings.putAll(Map.of("application.id", "word-count", "bootstrap.servers", bootstrap, "group.protocol", "streams",
        "processing.guarantee", "exactly_once_v2", "commit.interval.ms", "100", "state.dir", stateDir));
    settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
    if (instanceId != null) settings.put("group.instance.id", instanceId);
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> {
      error.printStackTrace();
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    return streams;
  }

  static int tasks(KafkaStreams streams) {
    return streams.metadataForLocalThreads().stream().mapToInt(thread -> thread.activeTasks().size()).sum();
  }

  static void awaitTasks(Map<KafkaStreams, Integer> wanted) throws Exception {
    long deadline = System.currentTimeMillis() + 60_000;
    for (Map.Entry<KafkaStreams, Integer> entry : wanted.entrySet())
      while (tasks(entry.getKey()) != entry.getValue()) {
        check(System.currentTimeMillis() < deadline, "an instance has " + tasks(entry.getKey()) + " tasks, not " + entry.getValue());
        Thread.sleep(50);
      }
  }

  /** Reads the committed counts until each word has reached its last one. */
  static void awaitCounts(int records) {
    Map<String, Long> counts = new TreeMap<>();
    try (KafkaConsumer<String, Long> reader = new KafkaConsumer<>(
        Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest"), new StringDeserializer(), new LongDeserializer())) {
      List<TopicPartition> partitions = List.of(new TopicPartition("counted", 0));
      reader.assign(partitions);
      reader.seekToBeginning(partitions);
      long deadline = System.currentTimeMillis() + 90_000;
      while (counts.values().stream().mapToLong(Long::longValue).sum() < records) {
        check(System.currentTimeMillis() < deadline, "all records are counted in time: " + counts);
        for (ConsumerRecord<String, Long> record : reader.poll(Duration.ofMillis(200))) {
          Long before = counts.put(record.key(), record.value());
          check(before == null || before < record.value(), record.key() + " falls from " + before + " to " + record.value());
        }
      }
    }
    for (Map.Entry<String, Long> entry : counts.entrySet()) {
      int word = Integer.parseInt(entry.getKey().substring(4));
      check(entry.getValue() == (records - word + KEYS - 1) / KEYS, "the last count of " + entry);
    }
  }

  static void pause(String what) throws Exception {
    System.out.println("ready " + what);
    while (System.in.read() != '\n') { }
  }

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      admin.createTopics(List.of(new NewTopic("words", PARTITIONS, (short) 1), new NewTopic("counted", 1, (short) 1))).all().get();
      write(0, 2_000);
      KafkaStreams first = start(args[1] + "/first", null);
      KafkaStreams second = start(args[1] + "/second", "second");
      awaitTasks(Map.of(first, PARTITIONS, second, PARTITIONS));
      awaitCounts(2_000);
      Set<String> topics = admin.listTopics().names().get();
      check(topics.containsAll(List.of("word-count-counts-changelog", "word-count-counts-repartition")), "internal topics: " + topics);
      pause("shared");
      write(2_000, 4_000);
      awaitCounts(4_000);
      second.close(Duration.ofSeconds(20));
      second = start(args[1] + "/second", "second");
      awaitTasks(Map.of(first, PARTITIONS, second, PARTITIONS));
      second.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(Duration.ofSeconds(20)));
      awaitTasks(Map.of(first, 2 * PARTITIONS));
      write(4_000, 5_000);
      awaitCounts(5_000);
      first.close(Duration.ofSeconds(20));
      pause("empty");
    }
    System.out.println("STREAMS OK");
  }
}
