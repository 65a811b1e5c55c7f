import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

/** Apache's Java producer in transactions, with a reader of committed records and consumers of both group protocols. */
public final class Transactions {
  static final int RECORDS = 200;
  static String bootstrap;

  static void check(boolean condition, String what) { if (!condition) throw new AssertionError(what); }

  static KafkaProducer<String, String> producer(String transactionalId) {
    KafkaProducer<String, String> producer = new KafkaProducer<>(
        Map.of("bootstrap.servers", bootstrap, "transactional.id", transactionalId, "transaction.timeout.ms", "30000"),
        new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }

  static KafkaConsumer<String, String> consumer(String group, String protocol) {
    return new KafkaConsumer<>(Map.of("bootstrap.servers", bootstrap, "group.id", group, "group.protocol", protocol,
        "isolation.level", "read_committed", "enable.auto.commit", "false", "auto.offset.reset", "earliest", "max.poll.records", "17"),
        new StringDeserializer(), new StringDeserializer());
  }

  /** All committed values, in the order of their partitions. */
  static List<String> committed(String topic, int partitions) {
    List<String> values = new ArrayList<>();
    try (KafkaConsumer<String, String> reader = consumer("reader-" + UUID.randomUUID(), "classic")) {
      List<TopicPartition> all = new ArrayList<>();
      for (int p = 0; p < partitions; p++) all.add(new TopicPartition(topic, p));
      reader.assign(all);
      // A commit is acknowledged before its markers are written, so the last stable offset may still be before its records.
      Map<TopicPartition, Long> ends;
      try (KafkaConsumer<String, String> uncommitted = new KafkaConsumer<>(Map.of("bootstrap.servers", bootstrap), new StringDeserializer(), new StringDeserializer())) {
        ends = uncommitted.endOffsets(all);
      }
      long deadline = System.currentTimeMillis() + 60_000;
      while (all.stream().anyMatch(p -> reader.position(p) < ends.get(p))) {
        check(System.currentTimeMillis() < deadline, "the end of " + topic + " is reached");
        for (ConsumerRecord<String, String> record : reader.poll(Duration.ofMillis(100))) values.add(record.value());
      }
    }
    return values;
  }

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      admin.createTopics(List.of(new NewTopic("plain", 3, (short) 1), new NewTopic("source", 2, (short) 1), new NewTopic("fenced", 1, (short) 1),
          new NewTopic("classic", 2, (short) 1), new NewTopic("consumer", 2, (short) 1))).all().get();
      commitsAndAborts();
      fences();
      copies(admin, "classic");
      copies(admin, "consumer");
    }
    System.out.println("TRANSACTIONS OK");
  }

  static void commitsAndAborts() {
    Set<String> expected = new HashSet<>();
    try (KafkaProducer<String, String> producer = producer("plain")) {
      for (int round = 0; round < 20; round++) {
        boolean isCommitted = round % 3 != 0;
        producer.beginTransaction();
        for (int i = 0; i < 10; i++) {
          String value = round + "-" + i;
          if (isCommitted) expected.add(value);
          producer.send(new ProducerRecord<>("plain", value, value));
        }
        if (isCommitted) producer.commitTransaction();
        else {
          producer.flush();
          producer.abortTransaction();
        }
      }
    }
    List<String> values = committed("plain", 3);
    check(values.size() == expected.size() && expected.equals(new HashSet<>(values)), "what was committed, once each: " + values.size());
  }

  static void fences() throws Exception {
    KafkaProducer<String, String> zombie = producer("fenced");
    zombie.beginTransaction();
    zombie.send(new ProducerRecord<>("fenced", "of the zombie")).get();
    try (KafkaProducer<String, String> heir = producer("fenced")) {
      heir.beginTransaction();
      heir.send(new ProducerRecord<>("fenced", "of the heir"));
      try {
        zombie.send(new ProducerRecord<>("fenced", "late")).get();
        zombie.commitTransaction();
        check(false, "the zombie must not commit");
      } catch (ExecutionException expected) {
        check(expected.getCause() instanceof ProducerFencedException || expected.getCause() instanceof InvalidProducerEpochException, "fenced: " + expected.getCause());
      } catch (ProducerFencedException | InvalidProducerEpochException expected) {
      }
      heir.commitTransaction();
    }
    zombie.close(Duration.ZERO);
    check(committed("fenced", 1).equals(List.of("of the heir")), "the heir's record alone");
  }

  /** Reads, and writes what was read together with its offsets; every third transaction is aborted and read again. */
  static void copies(Admin admin, String protocol) throws Exception {
    String group = "copy-" + protocol;
    Set<String> expected = new TreeSet<>();
    if (protocol.equals("classic")) {
      try (KafkaProducer<String, String> filler = producer("filler")) {
        filler.beginTransaction();
        for (int i = 0; i < RECORDS; i++) filler.send(new ProducerRecord<>("source", i % 2, null, "r" + i));
        filler.commitTransaction();
      }
    }
    for (int i = 0; i < RECORDS; i++) expected.add("r" + i);
    try (KafkaProducer<String, String> producer = producer(group); KafkaConsumer<String, String> consumer = consumer(group, protocol)) {
      consumer.subscribe(List.of("source"));
      long deadline = System.currentTimeMillis() + 60_000;
      int copied = 0;
      // Transactions are counted, not polls: how many polls are empty after a seek hangs on how long the broker holds a fetch.
      for (int transactions = 0; copied < RECORDS; ) {
        check(System.currentTimeMillis() < deadline, "all records are copied in time, not " + copied);
        ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(200));
        if (records.isEmpty()) continue;
        producer.beginTransaction();
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (ConsumerRecord<String, String> record : records) {
          producer.send(new ProducerRecord<>(protocol, record.partition(), null, record.value()));
          offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1, "copied"));
        }
        producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
        if (transactions++ % 3 == 1) {
          producer.abortTransaction();
          Map<TopicPartition, OffsetAndMetadata> before = consumer.committed(consumer.assignment());
          for (TopicPartition partition : consumer.assignment()) {
            OffsetAndMetadata at = before.get(partition);
            consumer.seek(partition, at == null ? 0 : at.offset());
          }
        } else {
          producer.commitTransaction();
          copied += records.count();
        }
      }
    }
    List<String> values = committed(protocol, 2);
    check(values.size() == RECORDS && expected.equals(new TreeSet<>(values)), "each record once for " + protocol + ": " + values.size());
    long sum = 0;
    for (OffsetAndMetadata offset : admin.listConsumerGroupOffsets(group, new ListConsumerGroupOffsetsOptions().requireStable(true)).partitionsToOffsetAndMetadata().get().values()) {
      check(offset.metadata().equals("copied"), "metadata");
      sum += offset.offset();
    }
    check(sum == RECORDS, "committed offsets: " + sum);
  }
}
