// Uses the request versions that Kafka 4.4 added, with Java's clients. Arguments: bootstrap servers, a folder for state. The topic `in`
// has the record `a`. Each step prints a line.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Consumed;

public class NewVersions {
  public static void main(String[] args) throws Exception {
    try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", args[0]))) {
      commitInTransaction(args[0], admin);
      admin.deleteConsumerGroups(List.of("readers")).all().get();
      System.out.println("deleted again: " + failure(admin.deleteConsumerGroups(List.of("readers")).all()));
      System.out.println("unregistered: " + failure(admin.unregisterController(99).all()));
      stream(args[0], args[1], admin);
    }
    Runtime.getRuntime().halt(0);
  }

  static String failure(Future<?> future) throws InterruptedException {
    try {
      future.get();
      return "no failure";
    } catch (ExecutionException error) {
      return error.getCause().getClass().getSimpleName();
    }
  }

  static void commitInTransaction(String servers, Admin admin) throws Exception {
    var partition = new TopicPartition("in", 0);
    Map<String, Object> reading = Map.of("bootstrap.servers", servers, "group.id", "readers", "group.protocol", "consumer",
        "auto.offset.reset", "earliest", "enable.auto.commit", "false");
    Map<String, Object> writing = Map.of("bootstrap.servers", servers, "transactional.id", "copier");
    try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
      consumer.subscribe(List.of("in"));
      while (consumer.poll(Duration.ofMillis(200)).isEmpty()) continue;
      producer.initTransactions();
      // The producer sends the id of a topic only when it knows it.
      producer.partitionsFor("in");
      producer.beginTransaction();
      producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(1)), consumer.groupMetadata());
      producer.commitTransaction();
      System.out.println("committed: " + consumer.committed(Set.of(partition)).get(partition).offset());
    }
  }

  static void stream(String servers, String stateDir, Admin admin) throws Exception {
    var seen = new CompletableFuture<String>();
    var builder = new StreamsBuilder();
    builder.stream("in", Consumed.with(Serdes.String(), Serdes.String())).foreach((key, value) -> seen.complete(value));
    var properties = new Properties();
    properties.putAll(Map.of("bootstrap.servers", servers, "application.id", "app", "group.protocol", "streams", "state.dir", stateDir));
    var streams = new KafkaStreams(builder.build(), properties);
    streams.setUncaughtExceptionHandler(error -> {
      seen.completeExceptionally(error);
      return org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    System.out.println("streamed: " + seen.get(90, TimeUnit.SECONDS));
    var options = new DescribeStreamsGroupsOptions().includeTopologyDescription(true);
    var group = admin.describeStreamsGroups(List.of("app"), options).all().get().get("app");
    System.out.println("described: " + group.members().size() + " " + group.topologyDescriptionStatus());
  }
}
