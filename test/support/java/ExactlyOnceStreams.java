import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.*;

/** Counts by a new key (a repartition topic and a changelog) with exactly_once_v2, through two lives of the application. */
public final class ExactlyOnceStreams {
  static final int RECORDS = 3_000;
  static final int KEYS = 7;
  static String bootstrap;

  static void check(boolean condition, String what) { if (!condition) throw new AssertionError(what); }

  static void write(int from, int to) {
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
      for (int i = from; i < to; i++) producer.send(new ProducerRecord<>("words", Integer.toString(i), "word" + i % KEYS));
    }
  }

  static KafkaStreams start(String stateDir) throws Exception {
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream("words", Consumed.with(Serdes.String(), Serdes.String()))
        .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
        .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")).withKeySerde(Serdes.String()).withValueSerde(Serdes.Long()))
        .toStream().to("counted", Produced.with(Serdes.String(), Serdes.Long()));
    Properties settings = new Properties();
    settings.putAll(Map.of("application.id", "counter", "bootstrap.servers", bootstrap, "processing.guarantee", "exactly_once_v2",
        "commit.interval.ms", "100", "num.stream.threads", "2", "replication.factor", "1", "state.dir", stateDir));
    settings.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
    // An application does not leave its group when it closes, so the second life waits until the sessions of the first have expired.
    settings.put(StreamsConfig.consumerPrefix("session.timeout.ms"), "6000");
    settings.put(StreamsConfig.consumerPrefix("heartbeat.interval.ms"), "500");
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> {
      error.printStackTrace();
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    return streams;
  }

  /** Every count that was committed, word by word, until each word has reached its last one. */
  static Map<String, List<Long>> counts(int records) {
    Map<String, List<Long>> counts = new TreeMap<>();
    try (KafkaConsumer<String, Long> reader = new KafkaConsumer<>(
        Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest"), new StringDeserializer(), new LongDeserializer())) {
      List<TopicPartition> partitions = List.of(new TopicPartition("counted", 0), new TopicPartition("counted", 1));
      reader.assign(partitions);
      reader.seekToBeginning(partitions);
      long deadline = System.currentTimeMillis() + 90_000;
      while (counts.values().stream().mapToLong(each -> each.get(each.size() - 1)).sum() < records) {
        check(System.currentTimeMillis() < deadline, "all records are counted in time: " + counts);
        for (ConsumerRecord<String, Long> record : reader.poll(Duration.ofMillis(200)))
          counts.computeIfAbsent(record.key(), key -> new ArrayList<>()).add(record.value());
      }
    }
    return counts;
  }

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      admin.createTopics(List.of(new NewTopic("words", 2, (short) 1), new NewTopic("counted", 2, (short) 1))).all().get();
    }
    write(0, RECORDS / 2);
    try (KafkaStreams first = start(args[1])) { counts(RECORDS / 2); }
    write(RECORDS / 2, RECORDS);
    try (KafkaStreams second = start(args[1])) {
      Map<String, List<Long>> counts = counts(RECORDS);
      check(counts.size() == KEYS, "each word");
      for (Map.Entry<String, List<Long>> entry : counts.entrySet()) {
        List<Long> values = entry.getValue();
        for (int i = 1; i < values.size(); i++) check(values.get(i) > values.get(i - 1), "counts of " + entry.getKey() + " only rise: " + values);
        int word = Integer.parseInt(entry.getKey().substring(4));
        check(values.get(values.size() - 1) == (RECORDS - word + KEYS - 1) / KEYS, "the last count of " + entry.getKey());
      }
    }
    System.out.println("TRANSACTIONS OK " + RECORDS);
  }
}
