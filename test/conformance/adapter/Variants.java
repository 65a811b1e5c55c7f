package conformance;

import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import javassist.*;
import javassist.bytecode.ConstPool;
import org.apache.kafka.common.test.api.Type;
import org.junit.jupiter.api.extension.*;

/** A method has a variant for each parameter and layout. Without --all-variants the first runs, on combined nodes. */
public final class Variants implements ExecutionCondition {
    static final boolean ARE_ALL_WANTED = Boolean.getBoolean("conformance.allVariants");

    private static final Pattern LATER_INVOCATION = Pattern.compile("invocation:#(?!1\\])");
    private static final Set<String> STOPPING_METHODS = Set.of("awaitShutdown", "shutdownBroker", "restartBroker");

    /** The roles of a combined node are one process, so a class that stops brokers gets separate controllers. */
    public static Set<Type> layouts(Set<Type> allowed) throws NotFoundException {
        if (allowed.size() == 1) return allowed;
        if (stopsBrokers(Attempt.current.test.split("#")[0])) return Set.of(Type.KRAFT);
        return ARE_ALL_WANTED ? allowed : Set.of(Type.CO_KRAFT);
    }

    private static boolean stopsBrokers(String className) throws NotFoundException {
        ConstPool constants = ClassPool.getDefault().get(className).getClassFile2().getConstPool();
        return IntStream.range(1, constants.getSize())
            .filter(index -> constants.getTag(index) == ConstPool.CONST_Utf8)
            .anyMatch(index -> STOPPING_METHODS.contains(constants.getUtf8Info(index)));
    }

    /** The variant's name in the results: `first`, or its number when all run. */
    static String name(String uniqueId) {
        if (!ARE_ALL_WANTED) return "first";
        return uniqueId.contains("invocation:#") ? uniqueId.replaceAll(".*#(\\d+)\\]", "$1") : "1";
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        boolean isWanted = ARE_ALL_WANTED || !LATER_INVOCATION.matcher(context.getUniqueId()).find();
        return isWanted ? ConditionEvaluationResult.enabled("") : ConditionEvaluationResult.disabled("a later variant");
    }
}
