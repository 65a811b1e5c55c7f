import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.transforms.Transformation;

/** Each line has JSON, then transforms as `Class;name=value;…`, with tabs between them. Prints the JSON of the key and the value after them. */
public class Pipeline {
  @SuppressWarnings("unchecked")
  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      String[] parts = line.split("\t");
      var json = new JsonConverter();
      json.configure(Map.of("schemas.enable", parts[0].startsWith("{\"schema\""), "decimal.format", "NUMERIC"), false);
      try {
        var read = json.toConnectData("t", parts[0].getBytes(StandardCharsets.UTF_8));
        var record = new SinkRecord("t", 0, null, null, read.schema(), read.value(), 7);
        for (int at = 1; at < parts.length; at++) {
          String[] words = parts[at].split(";");
          var settings = new HashMap<String, String>();
          for (int word = 1; word < words.length; word++) settings.put(words[word].split("=")[0], words[word].split("=")[1]);
          var type = Class.forName("org.apache.kafka.connect.transforms." + words[0]);
          var transform = (Transformation<SinkRecord>) type.getConstructor().newInstance();
          transform.configure(settings);
          record = transform.apply(record);
        }
        String key = text(json.fromConnectData("t", record.keySchema(), record.key()));
        System.out.println("[" + key + "," + text(json.fromConnectData("t", record.valueSchema(), record.value())) + "]");
      } catch (RuntimeException error) {
        System.out.println("\"error\"");
      }
    }
  }

  static String text(byte[] bytes) {
    return bytes == null ? "null" : new String(bytes, StandardCharsets.UTF_8);
  }
}
