import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Java's client in a JVM that stays warm. Each line is a load, and gets its seconds: produce BOOTSTRAP TOPIC RECORDS SIZE ACKS [CA_FILE], or consume … PARTITIONS [CA_FILE]. */
public class WarmLoad {
  static volatile Exception failure;

  static void produce(Map<String, Object> settings, String topic, int records, int size, String acks) {
    var random = new Random(1);
    var values = new byte[1000][size];
    for (byte[] value : values) for (int i = 0; i < size; i++) value[i] = (byte) ('A' + random.nextInt(26));
    settings.putAll(Map.of("linger.ms", 5, "batch.size", 65536, "acks", acks));
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int i = 0; i < records; i++)
        producer.send(new ProducerRecord<>(topic, values[i % values.length]), (metadata, error) -> {
          if (error != null) failure = error;
        });
    }
    if (failure != null) throw new IllegalStateException("not all was sent", failure);
  }

  static void consume(Map<String, Object> settings, String topic, int records, int partitions) {
    settings.putAll(Map.of("auto.offset.reset", "earliest", "fetch.max.wait.ms", 20));
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(topic, partition)).toList());
      long start = System.nanoTime();
      for (int seen = 0; seen < records; seen += consumer.poll(Duration.ofSeconds(1)).count())
        if (System.nanoTime() - start > 120e9) throw new IllegalStateException("records are missing");
      // The close waits for the last fetch, which finds nothing.
      System.out.println((System.nanoTime() - start) / 1e9);
    }
  }

  public static void main(String[] arguments) throws Exception {
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null;) {
      String[] words = line.split(" ", 7);
      var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", words[1]));
      if (words.length > 6 && !words[6].isEmpty())
        settings.putAll(Map.of("security.protocol", "SSL", "ssl.truststore.type", "PEM", "ssl.truststore.location", words[6]));
      long start = System.nanoTime();
      if (words[0].equals("consume")) consume(settings, words[2], Integer.parseInt(words[3]), Integer.parseInt(words[5]));
      else {
        produce(settings, words[2], Integer.parseInt(words[3]), Integer.parseInt(words[4]), words[5]);
        System.out.println((System.nanoTime() - start) / 1e9);
      }
    }
  }
}
