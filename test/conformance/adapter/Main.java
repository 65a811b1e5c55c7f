package conformance;

import java.nio.file.*;
import java.util.*;
import java.util.stream.Collectors;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/** `Main TESTS RESULTS TRACES`: runs the `class#method` lines of a file, one class after the other. */
public final class Main {
    private static final String KAFKA_THREADS = "kafka-(admin|producer|coordinator).*|.*(event-handler|Reaper-.*)";

    /** Halts, because the threads that tests leave behind would keep the JVM alive. */
    public static void main(String[] args) {
        try {
            run(args);
        } catch (Throwable failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void run(String[] args) throws Exception {
        Map<String, List<String>> testsByClass = Files.readAllLines(Path.of(args[0])).stream()
            .collect(Collectors.groupingBy(test -> test.split("#")[0], LinkedHashMap::new, Collectors.toList()));
        Results results = new Results(Path.of(args[1]), Path.of(args[2]));

        // Kafka's tests count new threads as leaks, so ours exist before the first test.
        Watchdog.start(results);
        LoginRelay.startThreads();
        Release.startThreads();

        // Apache's own filters would leave out the tests that it has marked as flaky.
        var config = LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build();
        Launcher launcher = LauncherFactory.create(config);
        for (String className : testsByClass.keySet()) {
            List<String> tests = testsByClass.get(className);
            results.beginClass(tests);
            launcher.execute(request(className, tests), results);
            results.endClass();
            Node.killAll();

            // The next class would fail for the leak. The runner starts another JVM for it.
            if (hasLeakedThreads()) break;
        }
    }

    private static boolean hasLeakedThreads() {
        return Thread.getAllStackTraces().keySet().stream().anyMatch(thread -> thread.getName().matches(KAFKA_THREADS));
    }

    private static LauncherDiscoveryRequest request(String className, List<String> tests) {
        PostDiscoveryFilter filter = test -> FilterResult.includedIf(tests.contains(Results.name(test.getSource())));
        return LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClass(className))
            .filters(filter)
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.extensions.autodetection.include", Release.EXTENSIONS)
            .configurationParameter("junit.jupiter.execution.timeout.default", "120s")
            .build();
    }
}
