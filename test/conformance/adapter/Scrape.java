package conformance;

import java.io.IOException;
import java.net.*;
import java.util.*;
import java.util.regex.*;

/** Reads the metrics of a node, as Prometheus does. */
final class Scrape {
    record Sample(String name, Map<String, String> labels, double value) {}

    private static final Pattern LABEL = Pattern.compile("(\\w+)=\"((?:[^\"\\\\]|\\\\.)*)\"");
    private static final int TIMEOUT_MS = 5_000;

    /** Empty while the node does not serve them. */
    static List<Sample> of(Node node) {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), node.settings.metricsPort)) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.getOutputStream().write("GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n".getBytes());
            String response = new String(socket.getInputStream().readAllBytes());
            return response.lines().filter(line -> line.startsWith("kafka_")).map(Scrape::parse).toList();
        } catch (IOException notServed) {
            return List.of();
        }
    }

    private static Sample parse(String line) {
        int valueStart = line.lastIndexOf(' ');
        int labelsStart = line.indexOf('{');
        double value = Double.parseDouble(line.substring(valueStart + 1).replace("Inf", "Infinity"));
        if (labelsStart < 0) return new Sample(line.substring(0, valueStart), Map.of(), value);

        Map<String, String> labels = new HashMap<>();
        Matcher label = LABEL.matcher(line);
        while (label.find()) labels.put(label.group(1), label.group(2).replaceAll("\\\\(.)", "$1"));
        return new Sample(line.substring(0, labelsStart), labels, value);
    }
}
