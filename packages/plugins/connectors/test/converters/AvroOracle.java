import io.apicurio.registry.serde.avro.NonRecordContainer;
import io.apicurio.registry.utils.converter.avro.*;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;
import org.apache.kafka.connect.json.JsonConverter;

/** For each envelope of the JsonConverter: its Avro schema, its bytes, and the envelope that is read from them, with tabs between them. */
public class AvroOracle {
  public static void main(String[] args) throws Exception {
    var json = new JsonConverter();
    json.configure(Map.of("replace.null.with.default", false), false);
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var output = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    for (String line; (line = input.readLine()) != null; ) {
      var data = new AvroData(new AvroDataConfig(Map.of("enhanced.avro.schema.support", true)));
      var given = json.toConnectData("t", line.getBytes(StandardCharsets.UTF_8));
      var schema = data.fromConnectSchema(given.schema());
      Object value = data.fromConnectData(given.schema(), given.value());
      var bytes = new ByteArrayOutputStream();
      new GenericDatumWriter<Object>(schema).write(value instanceof NonRecordContainer<?> bare ? bare.getValue() : value,
          EncoderFactory.get().directBinaryEncoder(bytes, null));
      var parsed = new org.apache.avro.Schema.Parser().parse(schema.toString());
      Object read = new GenericDatumReader<Object>(parsed).read(null, DecoderFactory.get().binaryDecoder(bytes.toByteArray(), null));
      var back = data.toConnectData(parsed, read);
      String text = new String(json.fromConnectData("t", back.schema(), back.value()), StandardCharsets.UTF_8);
      output.println(schema + "\t" + HexFormat.of().formatHex(bytes.toByteArray()) + "\t" + text);
    }
  }
}
