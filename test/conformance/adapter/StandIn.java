package conformance;

import java.lang.reflect.*;
import java.util.*;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisHelper;
import scala.jdk.javaapi.CollectionConverters;

/** Takes the place of an object inside Kafka's broker, and answers by the method's name. Other methods are missing. */
final class StandIn {
    interface Answer {
        Object to(Object[] args) throws Exception;
    }

    private final Map<String, Answer> answers = new HashMap<>();

    /** `names` are methods with the same answer, separated by spaces. */
    StandIn on(String names, Answer answer) {
        for (String name : names.split(" ")) answers.put(name, answer);
        return this;
    }

    /** Gives a value the form that a method declares, because Kafka keeps moving classes from Scala to Java. */
    static Object fit(Object value, Type declared) throws Exception {
        Type raw = declared instanceof ParameterizedType generic ? generic.getRawType() : declared;
        Type element = declared instanceof ParameterizedType generic
            ? generic.getActualTypeArguments()[0]
            : Object.class;
        if (!(raw instanceof Class<?> type) || type.isInstance(value)) return value;

        if (type == Optional.class) return Optional.ofNullable(fit(value, element));
        if (type == scala.Option.class) return scala.Option.apply(fit(value, element));
        if (value instanceof StandIn standIn) return standIn.as(type);
        if (value instanceof List<?> list && type.getName().startsWith("scala.")) {
            return CollectionConverters.asScala(list).toList();
        }
        return value;
    }

    Object as(Class<?> type) throws Exception {
        if (type.isRecord() && !answers.isEmpty()) return asRecord(type);

        ProxyFactory factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }
        // Scala's default arguments keep their code.
        factory.setFilter(method -> !method.getName().equals("finalize") && !method.getName().contains("$default$"));

        javassist.util.proxy.Proxy proxy;
        try {
            proxy = (javassist.util.proxy.Proxy) ObjenesisHelper.newInstance(factory.createClass());
        } catch (RuntimeException finalClass) {
            throw Attempt.missingPart(type.getSimpleName());
        }
        proxy.setHandler((self, method, original, args) -> answer(type, self, method, args));
        return proxy;
    }

    private Object answer(Class<?> type, Object self, Method method, Object[] args) throws Exception {
        Answer answer = answers.get(method.getName());
        if (answer != null) return fit(answer.to(args), method.getGenericReturnType());

        return switch (method.getName()) {
            case "toString" -> type.getSimpleName();
            case "hashCode" -> System.identityHashCode(self);
            case "equals" -> self == args[0];
            default -> throw Attempt.missingPart(type.getSimpleName() + "." + method.getName());
        };
    }

    /** A record cannot be extended, so it is built from stand-ins. */
    private Object asRecord(Class<?> type) throws Exception {
        List<Object> values = new ArrayList<>();
        for (RecordComponent component : type.getRecordComponents()) {
            Answer missing = args -> component.getType() == Optional.class ? null : new StandIn();
            Object value = answers.getOrDefault(component.getName(), missing).to(new Object[0]);
            values.add(fit(value, component.getGenericType()));
        }

        var types = Arrays.stream(type.getRecordComponents()).map(RecordComponent::getType).toArray(Class[]::new);
        return type.getDeclaredConstructor(types).newInstance(values.toArray());
    }
}
