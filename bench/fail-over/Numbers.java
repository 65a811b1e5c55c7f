import java.util.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

/** BROKERS TOPIC [SETTING=VALUE...]: produces each number of its input, and prints it with its offset or its error. */
public final class Numbers {
  public static void main(String[] args) {
    var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0]));
    for (int i = 2; i < args.length; i++) settings.put(args[i].split("=")[0], args[i].split("=")[1]);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());

    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String number = lines.nextLine();
      producer.send(new ProducerRecord<>(args[1], Integer.parseInt(number) % 3, null, number),
          (stored, error) -> System.out.println(number + " " + (error == null ? stored.offset() : error)));
    }
  }
}
