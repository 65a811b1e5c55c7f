package conformance;

import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.Collectors;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.security.auth.*;

/**
 * Replaces a principal builder that names the user of a listener without logins. The listener becomes one with
 * SASL/PLAIN on another port. The relay takes the test's connections, logs in as the user that the test's builder
 * names, and then passes all bytes on.
 */
final class LoginRelay {
    private static final String BUILDER = "principal.builder.class";
    private static final String PASSWORD = "relay";
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    /** `users` are those that the builder names later on, besides its first one. */
    private record Relayed(String testClass, String listener, List<String> users) {}

    private static final List<Relayed> RELAYED = List.of(
        new Relayed("AuthorizerIntegrationTest", "CLIENT", List.of()),
        new Relayed("PlaintextEndToEndAuthorizationTest", "CLIENT", List.of()),
        new Relayed("ControllerMutationQuotaTest", "PLAINTEXT", List.of("ThrottledPrincipal", "UnboundedPrincipal")));

    private static final ThreadPoolExecutor threads = (ThreadPoolExecutor) Executors.newFixedThreadPool(120);

    private final ServerSocket server;
    private final String listener;
    private final KafkaPrincipalBuilder builder;
    private final int nodePort = NodeSettings.ownPort();

    private LoginRelay(int port, String listener, KafkaPrincipalBuilder builder) throws IOException {
        this.listener = listener;
        this.builder = builder;
        server = new ServerSocket(port, 50, LOOPBACK);
        threads.submit(() -> {
            while (true) {
                Socket client = server.accept();
                String user = user();
                threads.submit(() -> serve(client, user));
            }
        });
    }

    static void startThreads() {
        threads.prestartAllCoreThreads();
    }

    /** Changes the settings, and returns the relays that it has opened. */
    static List<LoginRelay> replaceBuilders(Properties settings, Map<String, Integer> ports) throws Exception {
        String ofAllListeners = settings.getProperty(BUILDER, "");
        String builderClass = settings.getProperty("listener.name.client." + BUILDER, ofAllListeners);
        Relayed relayed = RELAYED.stream().filter(one -> builderClass.contains(one.testClass)).findAny().orElse(null);
        if (relayed == null) return List.of();

        // These builders name a super user on all other listeners.
        settings.keySet().removeIf(name -> name.toString().endsWith(BUILDER));
        settings.put("super.users", "User:ANONYMOUS");
        if (!ports.containsKey(relayed.listener)) return List.of();

        var builder = (KafkaPrincipalBuilder) Class.forName(builderClass).getConstructor().newInstance();
        int port = ports.get(relayed.listener);
        LoginRelay relay = new LoginRelay(port, relayed.listener, builder);

        settings.putIfAbsent("advertised.listeners", settings.get("listeners"));
        settings.put("listeners", settings.getProperty("listeners").replace(":" + port, ":" + relay.nodePort));
        relay.requireLogin(settings, relayed.users);
        if (settings.getProperty("inter.broker.listener.name", "PLAINTEXT").equals(relayed.listener)) {
            addListenerForBrokers(settings);
        }
        return List.of(relay);
    }

    void close() {
        try {
            server.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private String user() {
        return builder.build(new PlaintextAuthenticationContext(LOOPBACK, listener)).getName();
    }

    private void requireLogin(Properties settings, List<String> laterUsers) {
        Set<String> users = new TreeSet<>(laterUsers);
        users.add(user());
        String passwords = users.stream()
            .map(user -> " user_" + user + "=\"" + PASSWORD + "\"")
            .collect(Collectors.joining());

        String prefix = "listener.name." + listener.toLowerCase();
        String module = "org.apache.kafka.common.security.plain.PlainLoginModule";
        settings.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
        settings.put(prefix + ".plain.sasl.jaas.config", module + " required" + passwords + ";");
        settings.compute("listener.security.protocol.map",
            (name, map) -> map.toString().replace(listener + ":PLAINTEXT", listener + ":SASL_PLAINTEXT"));
    }

    private static void addListenerForBrokers(Properties settings) {
        String address = ",BROKERS://localhost:" + NodeSettings.ownPort();
        settings.compute("listeners", (name, listeners) -> listeners + address);
        settings.compute("advertised.listeners", (name, listeners) -> listeners + address);
        settings.compute("listener.security.protocol.map", (name, map) -> map + ",BROKERS:PLAINTEXT");
        settings.remove("security.inter.broker.protocol");
        settings.put("inter.broker.listener.name", "BROKERS");
    }

    private long serve(Socket client, String user) throws IOException {
        try (client; Socket node = new Socket(LOOPBACK, nodePort)) {
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);

            byte[] mechanism = "PLAIN".getBytes();
            byte[] token = ("\0" + user + "\0" + PASSWORD).getBytes();
            Wire.ask(node, ApiKeys.SASL_HANDSHAKE, Wire.body().putShort((short) mechanism.length).put(mechanism));
            Wire.ask(node, ApiKeys.SASL_AUTHENTICATE, Wire.body().putInt(token.length).put(token));

            threads.submit(() -> {
                try (node) {
                    return client.getInputStream().transferTo(node.getOutputStream());
                }
            });
            return node.getInputStream().transferTo(client.getOutputStream());
        }
    }
}
