// Copies the topic "input" to "output" with Flink's exactly-once sink, set up as docs/connect/other-tools.md recommends.
// Arguments: BOOTSTRAP CHECKPOINT_FOLDER [CHECKPOINT_TO_RESTORE]
import java.util.HashMap;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkCopy {
  public static void main(String[] args) throws Exception {
    var settings = new HashMap<String, String>();
    settings.put("execution.checkpointing.dir", "file://" + args[1]);
    settings.put("execution.checkpointing.interval", "3s");
    // A failure must end the process, and fail the test.
    settings.put("restart-strategy.type", "none");
    if (args.length > 2) settings.put("execution.state-recovery.path", "file://" + args[2]);
    var flink = StreamExecutionEnvironment.createLocalEnvironment(2, Configuration.fromMap(settings));

    var strings = new SimpleStringSchema();
    KafkaSource<String> source = KafkaSource.<String>builder()
        .setBootstrapServers(args[0])
        .setTopics("input")
        .setValueOnlyDeserializer(strings)
        .build();
    KafkaSink<String> sink = KafkaSink.<String>builder()
        .setBootstrapServers(args[0])
        .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic("output").setValueSerializationSchema(strings).build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("copy")
        .setTransactionNamingStrategy(TransactionNamingStrategy.POOLING)
        .setProperty("transaction.timeout.ms", "900000")
        .build();

    flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input").uid("source").sinkTo(sink).uid("sink");
    flink.execute();
  }
}
