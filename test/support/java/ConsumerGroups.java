import java.time.Duration;
import java.util.*;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** A live group that changes from the classic protocol to the one of KIP-848, member by member, and back. */
public final class ConsumerGroups {
  static void check(boolean condition, String what) { if (!condition) throw new AssertionError(what); }

  static KafkaConsumer<String, String> consumer(String bootstrap, String protocol, String... more) {
    Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", "migrating", "auto.offset.reset", "earliest",
        "enable.auto.commit", "true", "auto.commit.interval.ms", "100", "group.protocol", protocol));
    if (protocol.equals("classic")) config.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor");
    if (protocol.equals("classic")) config.put("heartbeat.interval.ms", "500");
    for (int i = 0; i < more.length; i += 2) config.put(more[i], more[i + 1]);
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }

  /** A cooperative classic member reads during a rebalance, and its automatic commits omit those records of a revoked partition. */
  static void subscribeClassic(KafkaConsumer<String, String> member, List<String> topics) {
    member.subscribe(topics, new ConsumerRebalanceListener() {
      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
      public void onPartitionsRevoked(Collection<TopicPartition> partitions) { member.commitSync(); }
    });
  }

  /** Polls all members until each has its share and every record so far was seen. */
  static void settle(Map<String, Integer> seen, int records, int partitions, List<KafkaConsumer<String, String>> members) {
    long deadline = System.currentTimeMillis() + 45_000;
    while (System.currentTimeMillis() < deadline) {
      int assigned = 0, fewest = partitions, most = 0;
      for (KafkaConsumer<String, String> member : members) {
        for (ConsumerRecord<String, String> record : member.poll(Duration.ofMillis(50))) seen.merge(record.key(), 1, Integer::sum);
        int size = member.assignment().size();
        assigned += size;
        fewest = Math.min(fewest, size);
        most = Math.max(most, size);
      }
      if (assigned == partitions && most - fewest <= 1 && seen.size() == records) return;
    }
    throw new AssertionError("not settled: " + members.stream().map(KafkaConsumer::assignment).toList() + ", " + seen.size() + " of " + records + " records");
  }

  static void produce(KafkaProducer<String, String> producer, int from, int to) {
    for (int i = from; i < to; i++) producer.send(new ProducerRecord<>("moving-" + (i % 2), "key-" + i, "value"));
    producer.flush();
  }

  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    Map<String, Integer> seen = new HashMap<>();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
         KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
      admin.createTopics(List.of(new NewTopic("moving-0", 3, (short) 1), new NewTopic("moving-1", 3, (short) 1))).all().get();
      List<String> topics = List.of("moving-0", "moving-1");
      produce(producer, 0, 500);
      KafkaConsumer<String, String> a = consumer(bootstrap, "classic"), b = consumer(bootstrap, "classic");
      subscribeClassic(a, topics);
      subscribeClassic(b, topics);
      settle(seen, 500, 6, List.of(a, b));
      KafkaConsumer<String, String> c = consumer(bootstrap, "consumer", "group.instance.id", "c");
      c.subscribe(topics);
      settle(seen, 500, 6, List.of(a, b, c));
      ConsumerGroupDescription group = admin.describeConsumerGroups(List.of("migrating")).all().get().get("migrating");
      check(group.type() == GroupType.CONSUMER && group.members().size() == 3, "three members of a consumer group, not " + group);
      produce(producer, 500, 1000);
      settle(seen, 1000, 6, List.of(a, b, c));
      a.close();
      b.close();
      settle(seen, 1000, 6, List.of(c));
      KafkaConsumer<String, String> d = consumer(bootstrap, "consumer");
      d.subscribe(new SubscriptionPattern("moving-.*"));
      settle(seen, 1000, 6, List.of(c, d));
      produce(producer, 1000, 1500);
      settle(seen, 1500, 6, List.of(c, d));
      KafkaConsumer<String, String> e = consumer(bootstrap, "classic");
      subscribeClassic(e, topics);
      settle(seen, 1500, 6, List.of(c, d, e));
      d.close();
      c.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
      settle(seen, 1500, 6, List.of(e));
      group = admin.describeConsumerGroups(List.of("migrating")).all().get().get("migrating");
      check(group.type() == GroupType.CLASSIC, "classic again, not " + group);
      e.close();
      long committed = 0;
      for (OffsetAndMetadata offset : admin.listConsumerGroupOffsets("migrating").partitionsToOffsetAndMetadata().get().values()) committed += offset.offset();
      check(committed == 1500, "all committed, not " + committed);
      long twice = seen.values().stream().filter(count -> count > 1).count();
      check(twice == 0, twice + " records were consumed twice");
    }
    System.out.println("MIGRATION OK");
  }
}
