import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.*;

/** Four workers of the queue "sms" with Java's default fetch settings. Prints when each job was received and finished. */
public final class LimitedQueue {
  static final java.util.concurrent.atomic.AtomicInteger finished = new java.util.concurrent.atomic.AtomicInteger();

  static void work(String bootstrap, int jobs) throws InterruptedException {
    Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", "sms.jobs", "share.acknowledgement.mode", "explicit");
    try (KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("sms.jobs"));
      while (finished.get() < jobs) {
        ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(200));
        long receivedMs = System.currentTimeMillis();
        if (records.isEmpty()) continue;
        Thread.sleep(100);
        for (ConsumerRecord<String, String> record : records) {
          System.out.println("JOB " + record.value() + " " + receivedMs + " " + System.currentTimeMillis());
          consumer.acknowledge(record, AcknowledgeType.ACCEPT);
        }
        consumer.commitSync();
        finished.addAndGet(records.count());
      }
    }
  }

  public static void main(String[] args) {
    for (int worker = 0; worker < 4; worker++) {
      new Thread(() -> {
        try {
          work(args[0], Integer.parseInt(args[1]));
        } catch (InterruptedException error) {
          throw new AssertionError(error);
        }
      }).start();
    }
  }
}
