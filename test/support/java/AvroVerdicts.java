// Reads lines with a reader's and a writer's schema, separated by a tab. Prints the verdict of Apache Avro, and its text of the reader's.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

public class AvroVerdicts {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] texts = line.split("\t");
      Schema reader = new Schema.Parser().parse(texts[0]);
      Schema writer = new Schema.Parser().parse(texts[1]);
      System.out.println(SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType() + "\t" + reader);
    }
  }
}
