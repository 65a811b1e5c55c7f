import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.sasl.Sasl;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import software.amazon.msk.auth.iam.IAMClientCallbackHandler;
import software.amazon.msk.auth.iam.IAMLoginModule;
import software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler;

/** Prints the logins that AWS's library makes, without a connection: for each pair of arguments, a host (or "token") and a profile (or "-"). */
public class MskLogin {
  public static void main(String[] args) throws Exception {
    Class.forName(IAMLoginModule.class.getName());
    for (int at = 0; at < args.length; at += 2) {
      Map<String, String> options = args[at + 1].equals("-") ? Map.of() : Map.of("awsProfileName", args[at + 1]);
      // A login is valid for 899 s when the clock advances between the library's two looks at it.
      String login;
      do login = args[at].equals("token") ? token(options) : payload(args[at], options);
      while (!login.contains("X-Amz-Expires=900") && !login.contains("\"x-amz-expires\":\"900\""));
      System.out.println(login);
    }
  }

  static List<AppConfigurationEntry> entry(Class<?> module, Map<String, String> options) {
    return List.of(new AppConfigurationEntry(module.getName(), AppConfigurationEntry.LoginModuleControlFlag.REQUIRED, options));
  }

  static String payload(String host, Map<String, String> options) throws Exception {
    var handler = new IAMClientCallbackHandler();
    handler.configure(Map.of(), "AWS_MSK_IAM", entry(IAMLoginModule.class, options));
    var client = Sasl.createSaslClient(new String[] {"AWS_MSK_IAM"}, null, "kafka", host, Map.of(), handler);
    return new String(client.evaluateChallenge(new byte[0]), StandardCharsets.UTF_8);
  }

  static String token(Map<String, String> options) throws Exception {
    var handler = new IAMOAuthBearerLoginCallbackHandler();
    handler.configure(Map.of(), "OAUTHBEARER", entry(OAuthBearerLoginModule.class, options));
    var callback = new OAuthBearerTokenCallback();
    handler.handle(new Callback[] {callback});
    return new String(java.util.Base64.getUrlDecoder().decode(callback.token().value()), StandardCharsets.UTF_8);
  }
}
