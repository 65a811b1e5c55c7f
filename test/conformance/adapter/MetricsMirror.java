package conformance;

import com.yammer.metrics.core.Gauge;
import com.yammer.metrics.core.MetricsRegistry;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.TimeUnit;
import java.util.regex.*;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.*;

/**
 * Copies what the nodes report to Prometheus into the registries where tests look for a broker's metrics: those of
 * logins, quotas and unclean elections. A test that reads other metrics needs the JVM's insides.
 */
public final class MetricsMirror {
    private static final Pattern MIRRORED_TESTS =
        Pattern.compile("(EndToEndAuthorization\\w*|Authentication|(ClientId|User|Mutation)Quota|Unclean\\w*)Test#");
    private static final Pattern QUOTA_METRIC =
        Pattern.compile("kafka_server_(produce|fetch|request|controllermutation)_(\\w+)");
    private static final String LISTENER_PREFIX = "kafka_server_socket_server_metrics_";
    /** Tests poll a metric without a pause. */
    private static final long SCRAPE_INTERVAL_MS = 50;

    /** The values behind the gauges of one server. */
    private static final class Mirror {
        final Map<MetricName, Double> values = new java.util.concurrent.ConcurrentHashMap<>();
        long scrapedMs;
    }

    private static final Map<Metrics, Mirror> mirrors = new WeakHashMap<>();

    /** Called with the result of `server.metrics`. */
    public static synchronized void onServerMetrics(Object server, Metrics metrics) {
        Node node = Node.running(server);
        if (!isMirrored() || node == null) return;

        Mirror mirror = mirrors.computeIfAbsent(metrics, key -> new Mirror());
        if (System.currentTimeMillis() - mirror.scrapedMs < SCRAPE_INTERVAL_MS) return;

        for (Scrape.Sample sample : Scrape.of(node)) {
            MetricName name = kafkaName(sample);
            if (name == null) continue;

            // Kafka's throttle time is the average of the pauses, which is NaN without any.
            boolean hasNoPause = name.name().equals("throttle-time") && sample.value() == 0;
            mirror.values.put(name, hasNoPause ? Double.NaN : sample.value());
            metrics.addMetricIfAbsent(name, null, (Measurable) (config, nowMs) -> mirror.values.get(name));
        }
        mirror.scrapedMs = System.currentTimeMillis();
    }

    /** Called with the result of `KafkaYammerMetrics.defaultRegistry`, which all brokers of a JVM share. */
    public static synchronized void onRegistry(MetricsRegistry registry) {
        if (!isMirrored()) return;

        List<Scrape.Sample> samples = Node.all().stream().flatMap(node -> Scrape.of(node).stream()).toList();
        mirrorExpiredConnections(registry, samples);
        mirrorUncleanElections(registry, samples);
        for (String request : List.of("Produce", "FetchConsumer")) mirrorThrottleTimes(registry, samples, request);
    }

    /** Whether a test reads the metrics, and the mirror has what it needs. Kafka's constructors ask for them too. */
    private static boolean isMirrored() {
        Attempt attempt = Attempt.current;
        String reader = StackWalker.getInstance().walk(frames -> frames.skip(3).findFirst()).get().getClassName();
        if (attempt.phase != Attempt.Phase.BODY || !reader.contains("Test")) return false;

        boolean isMirrored = MIRRORED_TESTS.matcher(attempt.test).find();
        if (!isMirrored) attempt.insides.add("JVM metrics");
        return isMirrored;
    }

    private static MetricName kafkaName(Scrape.Sample sample) {
        if (sample.name().startsWith(LISTENER_PREFIX)) {
            String name = sample.name().substring(LISTENER_PREFIX.length()).replace('_', '-');
            return new MetricName(name, "socket-server-metrics", "", sample.labels());
        }

        if (sample.name().equals("kafka_server_request_exempt_request_time")) {
            return new MetricName("exempt-request-time", "Request", "", Map.of());
        }

        Matcher quota = QUOTA_METRIC.matcher(sample.name());
        if (!quota.matches() || !sample.labels().containsKey("user")) return null;

        String group = switch (quota.group(1)) {
            case "produce" -> "Produce";
            case "fetch" -> "Fetch";
            case "request" -> "Request";
            default -> "ControllerMutation";
        };
        Map<String, String> tags = Map.of(
            "user", URLEncoder.encode(sample.labels().get("user"), StandardCharsets.UTF_8).replace("+", "%20"),
            "client-id", sample.labels().get("clientId"));
        return new MetricName(quota.group(2).replace('_', '-'), group, "", tags);
    }

    private static void mirrorExpiredConnections(MetricsRegistry registry, List<Scrape.Sample> samples) {
        var name = yammerName("kafka.network", "SocketServer", "ExpiredConnectionsKilledCount", "");
        registry.removeMetric(name);
        total(samples, "kafka_network_socketserver_expiredconnectionskilledcount")
            .ifPresent(count -> registry.newGauge(name, new Gauge<Double>() {
                @Override
                public Double value() {
                    return count;
                }
            }));
    }

    private static void mirrorUncleanElections(MetricsRegistry registry, List<Scrape.Sample> samples) {
        var name = yammerName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec", "");
        registry.removeMetric(name);
        total(samples, "kafka_controller_controllerstats_uncleanleaderelections_total")
            .ifPresent(count -> registry.newMeter(name, "elections", TimeUnit.SECONDS).mark(count.longValue()));
    }

    private static void mirrorThrottleTimes(MetricsRegistry registry, List<Scrape.Sample> samples, String request) {
        var name = yammerName("kafka.network", "RequestMetrics", "ThrottleTimeMs", ",request=" + request);
        registry.removeMetric(name);
        samples.stream()
            .filter(sample -> sample.name().equals("kafka_network_requestmetrics_throttletimems"))
            .filter(sample -> request.equals(sample.labels().get("request")))
            .forEach(quantile -> registry.newHistogram(name, false).update((long) quantile.value()));
    }

    /** The sum over the nodes, or empty if none reports the metric. */
    private static Optional<Double> total(List<Scrape.Sample> samples, String name) {
        return samples.stream()
            .filter(sample -> sample.name().equals(name))
            .map(Scrape.Sample::value)
            .reduce(Double::sum);
    }

    private static com.yammer.metrics.core.MetricName yammerName(String group, String type, String name, String tags) {
        String beanName = group + ":type=" + type + ",name=" + name + tags;
        return new com.yammer.metrics.core.MetricName(group, type, name, null, beanName);
    }
}
