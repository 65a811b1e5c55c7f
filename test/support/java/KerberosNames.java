import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/** Each argument is a principal and rules, with commas between them. Prints Apache Kafka's name for each. */
public class KerberosNames {
    public static void main(String[] args) {
        for (String arg : args) {
            List<String> words = List.of(arg.split(","));
            String result = "invalid";
            try {
                KerberosShortNamer namer = KerberosShortNamer.fromUnparsedRules("A.COM", words.subList(1, words.size()));
                result = "refused";
                result = "User:" + namer.shortName(KerberosName.parse(words.get(0)));
            } catch (Exception e) {
                // The result names the step that has failed.
            }
            System.out.println(result);
        }
    }
}
