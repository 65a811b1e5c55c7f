import java.util.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** Sends 0 to 9 to each of 12 partitions without waiting for responses, and prints how many records failed. */
public final class Pipelined {
  public static void main(String[] args) throws Exception {
    boolean isTransactional = args[2].equals("transactions");
    Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "linger.ms", 0, "request.timeout.ms", 4000, "delivery.timeout.ms", 5000));
    if (isTransactional) config.put("transactional.id", args[1]);
    AtomicInteger failed = new AtomicInteger();
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      if (isTransactional) producer.initTransactions();
      for (int partition = 0; partition < 12; partition++) {
        if (isTransactional) producer.beginTransaction();
        for (int value = 0; value < 10; value++) {
          producer.send(new ProducerRecord<>(args[1], partition, null, Integer.toString(value)), (metadata, error) -> {
            if (error != null) failed.incrementAndGet();
          });
          Thread.sleep(15);
        }
        producer.flush();
        if (isTransactional) producer.commitTransaction();
      }
    }
    System.out.println(failed.get());
  }
}
