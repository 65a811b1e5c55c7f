// Prints Jikkou's plan for its own YAML of topics: the name and the operation of each. Arguments: client properties, file.
import io.streamthoughts.jikkou.core.io.Jackson;
import io.streamthoughts.jikkou.kafka.change.topics.TopicChangeComputer;
import io.streamthoughts.jikkou.kafka.models.V1KafkaTopic;
import io.streamthoughts.jikkou.kafka.reconciler.service.KafkaTopicService;
import java.io.File;
import java.io.FileReader;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.admin.AdminClient;

public class JikkouJudge {
    public static void main(String[] args) throws Exception {
        Properties client = new Properties();
        client.load(new FileReader(args[0]));
        var reader = Jackson.YAML_OBJECT_MAPPER.readerFor(V1KafkaTopic.class);
        List<V1KafkaTopic> wanted = reader.<V1KafkaTopic>readValues(new File(args[1])).readAll();

        try (AdminClient admin = AdminClient.create(client)) {
            List<V1KafkaTopic> actual = new KafkaTopicService(admin).listAll(entry -> true, false);
            for (var change : new TopicChangeComputer().computeChanges(actual, wanted)) {
                System.out.println("plan: " + change.getMetadata().getName() + " " + change.getOp());
            }
        }
    }
}
