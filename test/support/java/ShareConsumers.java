import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Two members of a share group: each record is done once, what is released comes again with its count, what is rejected never. */
public final class ShareConsumers {
  static void check(boolean condition, String what) { if (!condition) throw new AssertionError(what); }

  static KafkaShareConsumer<String, String> consumer(String bootstrap) {
    Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", "sharers", "share.acknowledgement.mode", "explicit");
    KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of("shared"));
    return consumer;
  }

  /** A member that has both partitions for a moment could take all records. */
  static void awaitOnePartitionEach(Admin admin, List<KafkaShareConsumer<String, String>> members) throws Exception {
    long deadline = System.currentTimeMillis() + 60_000;
    for (;;) {
      check(System.currentTimeMillis() < deadline, "each member gets one partition");
      for (KafkaShareConsumer<String, String> member : members) member.poll(Duration.ofMillis(50));
      if (admin.listGroups().all().get().isEmpty()) continue;
      ShareGroupDescription group = admin.describeShareGroups(List.of("sharers")).all().get().get("sharers");
      if (group.members().stream().filter(member -> member.assignment().topicPartitions().size() == 1).count() == 2) return;
    }
  }

  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    Map<String, Integer> accepted = new HashMap<>();
    Set<String> released = new HashSet<>(), rejected = new HashSet<>();
    int[] byMember = new int[2];
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
         KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
      admin.createTopics(List.of(new NewTopic("shared", 2, (short) 1))).all().get();
      ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, "sharers");
      admin.incrementalAlterConfigs(Map.of(group, List.of(
          new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET)))).all().get();
      List<KafkaShareConsumer<String, String>> members = List.of(consumer(bootstrap), consumer(bootstrap));
      awaitOnePartitionEach(admin, members);
      for (int i = 0; i < 1000; i++) producer.send(new ProducerRecord<>("shared", i % 2, "key-" + i, "value"));
      producer.flush();
      long deadline = System.currentTimeMillis() + 60_000;
      while (accepted.size() + rejected.size() < 1000 && System.currentTimeMillis() < deadline) {
        for (int at = 0; at < 2; at++) {
          for (ConsumerRecord<String, String> record : members.get(at).poll(Duration.ofMillis(200))) {
            byMember[at]++;
            int number = Integer.parseInt(record.key().substring(4));
            boolean isSecond = record.deliveryCount().get() > 1;
            check(isSecond == released.contains(record.key()), record.key() + " has delivery count " + record.deliveryCount());
            if (number % 10 == 0 && !isSecond) {
              released.add(record.key());
              members.get(at).acknowledge(record, AcknowledgeType.RELEASE);
            } else if (number % 10 == 1) {
              check(rejected.add(record.key()), record.key() + " was rejected before");
              members.get(at).acknowledge(record, AcknowledgeType.REJECT);
            } else {
              accepted.merge(record.key(), 1, Integer::sum);
              members.get(at).acknowledge(record, AcknowledgeType.ACCEPT);
            }
          }
          members.get(at).commitSync().forEach((partition, error) -> check(error.isEmpty(), partition + ": " + error));
        }
      }
      check(accepted.size() == 900 && rejected.size() == 100, accepted.size() + " accepted, " + rejected.size() + " rejected");
      check(accepted.values().stream().allMatch(count -> count == 1), "a record was accepted twice");
      check(byMember[0] > 0 && byMember[1] > 0, "one member had them all: " + Arrays.toString(byMember));
      ShareGroupDescription description = admin.describeShareGroups(List.of("sharers")).all().get().get("sharers");
      check(description.members().size() == 2, "two members, not " + description);
      for (KafkaShareConsumer<String, String> member : members) member.close();
      for (SharePartitionOffsetInfo info : admin.listShareGroupOffsets(Map.of("sharers", new ListShareGroupOffsetsSpec())).all().get().get("sharers").values())
        check(info.lag().get() == 0, "the group has read all, not " + info);
      admin.deleteShareGroups(List.of("sharers")).all().get();
      check(admin.listGroups().all().get().isEmpty(), "the group is gone");
    }
    System.out.println("SHARING OK");
  }
}
