package conformance;

import java.util.*;
import kafka.server.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.BrokerState;

/**
 * A process of Odradek in the place of a BrokerServer, a ControllerServer, or both of a combined node. Kafka's own code
 * has formatted its directories. The public methods are called by the classes that {@link Patch} writes.
 */
public final class Node {
    private static final Map<SharedServer, Node> nodes = Collections.synchronizedMap(new IdentityHashMap<>());

    final SharedServer shared;
    final KafkaConfig config;
    final NodeSettings settings;
    final NodeProcess process = new NodeProcess();
    final MetadataReplay metadata;
    private final Parts parts;

    private Node(SharedServer shared) {
        this.shared = shared;
        config = shared.brokerConfig();
        settings = new NodeSettings(shared);
        metadata = new MetadataReplay(this);
        parts = new Parts(this);
    }

    /** Answers a method of a server, which returns `type`. */
    public static Object call(Object server, String method, Class<?> type) throws Exception {
        Node node = nodes.computeIfAbsent(sharedServer(server), Node::new);
        switch (method) {
            case "startup" -> node.start(server);
            case "shutdown" -> node.stop();
            case "awaitShutdown" -> { }
            case "isShutdown" -> {
                return !node.process.isAlive();
            }
            case "brokerState" -> {
                return node.brokerState();
            }
            default -> {
                return StandIn.fit(node.parts.named(method), type);
            }
        }
        return null;
    }

    /** Brings the dynamic settings in a server's KafkaConfig up to date before a test reads it. */
    public static void followSettings(Object server) throws Exception {
        Node node = running(server);
        if (node != null) node.metadata.image();
    }

    /** The node of a server, or null unless it has started. */
    static Node running(Object server) {
        Node node = nodes.get(sharedServer(server));
        return node != null && node.process.hasStarted() ? node : null;
    }

    static List<Node> all() {
        return new ArrayList<>(nodes.values());
    }

    /** Some classes keep one cluster for all their methods. */
    static void forgetIfAllStopped() {
        if (all().stream().noneMatch(node -> node.process.isAlive())) killAll();
    }

    static void killAll() {
        for (Node node : all()) {
            node.process.kill();
            node.settings.closeRelays();
        }
        nodes.clear();
    }

    int id() {
        return config.nodeId();
    }

    private static SharedServer sharedServer(Object server) {
        if (server instanceof BrokerServer broker) return broker.sharedServer();
        return server instanceof ControllerServer controller ? controller.sharedServer() : (SharedServer) server;
    }

    private BrokerState brokerState() {
        if (!process.isAlive()) return BrokerState.NOT_RUNNING;
        return process.hasStarted() ? BrokerState.RUNNING : BrokerState.STARTING;
    }

    /** Both servers of a combined node call this, and the first one launches the process. */
    private void start(Object server) throws Exception {
        if (shared.time() != Time.SYSTEM) Attempt.current.insides.add("mock clock");

        synchronized (this) {
            if (!process.isAlive()) process.launch(settings.prepare(server));
        }
        process.awaitStart();
    }

    /** A stop in a test's body is a controlled shutdown. After the body the node is killed, which is quicker. */
    private void stop() throws Exception {
        boolean isTestKitClosing = Thread.currentThread().getName().startsWith("kafka-cluster-test-kit");
        boolean isOver = Attempt.current.phase == Attempt.Phase.TEAR_DOWN || isTestKitClosing;
        if (process.isAlive() && !isOver) {
            if (config.processRoles().size() == 2) Attempt.current.insides.add("stops one role of a combined node");
            process.terminate();
        }

        process.kill();
        settings.closeRelays();
    }
}
