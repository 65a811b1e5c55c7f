package conformance;

import java.util.*;
import java.util.jar.*;
import javassist.*;
import javassist.bytecode.AnnotationsAttribute;

/** Prints `class#method` for each test in the given jars that starts a cluster. No test is run. */
public final class Census {
    private static final String HARNESS =
        ".*/(QuorumTestHarness|KafkaClusterTestKit|EmbeddedKafkaCluster|EmbeddedConnectCluster)";

    public static void main(String[] jars) throws Exception {
        Set<String> tests = new TreeSet<>();
        for (String jar : jars) {
            for (JarEntry entry : Collections.list(new JarFile(jar).entries())) {
                String file = entry.getName();
                boolean isTestClass = file.matches(".*Test[^/]*(?<!\\$)\\.class") && !file.contains("$anon");
                if (isTestClass) tests.addAll(clusterTests(file.replace(".class", "").replace('/', '.')));
            }
        }
        tests.forEach(System.out::println);
    }

    private static List<String> clusterTests(String className) {
        try {
            CtClass type = ClassPool.getDefault().get(className);
            if (Modifier.isAbstract(type.getModifiers())) return List.of();

            boolean hasHarness = hasHarness(type);
            return Arrays.stream(type.getMethods())
                .filter(method -> startsCluster(method, hasHarness))
                .map(method -> className + "#" + method.getName())
                .toList();
        } catch (NotFoundException e) {
            // The class extends a fixture that Apache does not publish.
            return List.of();
        }
    }

    private static boolean hasHarness(CtClass type) throws NotFoundException {
        if (type == null) return false;

        boolean isInherited = hasHarness(type.getSuperclass());
        Set<String> usedClasses = type.getClassFile2().getConstPool().getClassNames();
        return isInherited || usedClasses.stream().anyMatch(name -> name.matches(HARNESS));
    }

    private static boolean startsCluster(CtMethod method, boolean hasHarness) {
        var annotations = (AnnotationsAttribute) method.getMethodInfo2().getAttribute(AnnotationsAttribute.visibleTag);
        if (annotations == null || annotations.getAnnotation("org.junit.jupiter.api.Disabled") != null) return false;

        return Arrays.stream(annotations.getAnnotations())
            .map(annotation -> annotation.getTypeName())
            .anyMatch(name -> name.matches(".*\\.Cluster(Tests?|Template)")
                || hasHarness && name.matches(".*\\.(Parameterized)?Test"));
    }
}
