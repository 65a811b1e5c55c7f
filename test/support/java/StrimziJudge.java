// Prints what Strimzi's own model reads in YAML files: one line of JSON for each KafkaTopic, KafkaUser and KafkaConnector.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MappingIterator;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import io.strimzi.api.kafka.model.common.UnknownPropertyPreserving;
import io.strimzi.api.kafka.model.connector.KafkaConnector;
import io.strimzi.api.kafka.model.topic.KafkaTopic;
import io.strimzi.api.kafka.model.user.*;
import io.strimzi.api.kafka.model.user.acl.*;
import java.io.File;
import java.util.*;
import java.util.stream.Collectors;

public class StrimziJudge {
    static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] files) throws Exception {
        for (String file : files) {
            try (MappingIterator<JsonNode> documents = new YAMLMapper().readerFor(JsonNode.class).readValues(new File(file))) {
                while (documents.hasNextValue()) print(file, read(documents.nextValue()));
            } catch (Exception error) {
                print(file, new HashMap<>(Map.of("error", String.valueOf(error.getMessage()))));
            }
        }
    }

    static void print(String file, Map<String, Object> line) throws Exception {
        if (line == null) return;
        line.put("file", file);
        System.out.println(JSON.writeValueAsString(line));
    }

    static Map<String, Object> read(JsonNode document) throws Exception {
        Map<String, Object> line = new TreeMap<>();
        List<String> unknown = new ArrayList<>();
        String kind = document.path("kind").asText();
        switch (kind) {
            case "KafkaTopic" -> readTopic(JSON.treeToValue(document, KafkaTopic.class), line, unknown);
            case "KafkaUser" -> readUser(JSON.treeToValue(document, KafkaUser.class), line, unknown);
            case "KafkaConnector" -> readConnector(JSON.treeToValue(document, KafkaConnector.class), line, unknown);
            default -> { return null; }
        }
        line.put("kind", kind);
        line.put("unknown", unknown);
        line.put("resourceName", document.path("metadata").path("name").asText());
        return line;
    }

    static void readTopic(KafkaTopic topic, Map<String, Object> line, List<String> unknown) {
        line.put("name", topic.getMetadata().getName());
        var spec = topic.getSpec();
        if (spec == null) return;
        note(spec, unknown);
        if (spec.getTopicName() != null) line.put("name", spec.getTopicName());
        line.put("partitions", spec.getPartitions());
        line.put("replicas", spec.getReplicas());
        line.put("config", texts(spec.getConfig()));
    }

    static void readConnector(KafkaConnector connector, Map<String, Object> line, List<String> unknown) {
        var spec = connector.getSpec();
        note(spec, unknown);
        Map<String, String> config = texts(spec.getConfig());
        config.put("connector.class", spec.getClassName());
        if (spec.getTasksMax() != null) config.put("tasks.max", spec.getTasksMax().toString());
        line.put("name", connector.getMetadata().getName());
        line.put("config", config);
    }

    static void readUser(KafkaUser user, Map<String, Object> line, List<String> unknown) {
        line.put("name", user.getMetadata().getName());
        var spec = user.getSpec();
        if (spec == null) return;
        note(spec, unknown);
        note(spec.getAuthentication(), unknown);
        if (spec.getAuthentication() != null) line.put("authentication", spec.getAuthentication().getType());

        var quotas = spec.getQuotas();
        note(quotas, unknown);
        Map<String, Number> rates = new TreeMap<>();
        if (quotas != null) {
            rates.put("producer_byte_rate", quotas.getProducerByteRate());
            rates.put("consumer_byte_rate", quotas.getConsumerByteRate());
            rates.put("request_percentage", quotas.getRequestPercentage());
            rates.put("controller_mutation_rate", quotas.getControllerMutationRate());
            rates.values().removeIf(Objects::isNull);
        }
        line.put("quotas", rates);

        Set<String> acls = new TreeSet<>();
        if (spec.getAuthorization() instanceof KafkaUserAuthorizationSimple simple && simple.getAcls() != null) {
            note(simple, unknown);
            for (AclRule rule : simple.getAcls()) readRule(rule, acls, unknown);
        }
        line.put("acls", acls);
    }

    /** The model of the API version v1 keeps the single `operation` of earlier versions as an unknown field. */
    static void readRule(AclRule rule, Set<String> acls, List<String> unknown) {
        List<StrimziAclOperation> operations = new ArrayList<>(Objects.requireNonNullElse(rule.getOperations(), List.of()));
        Object single = rule.getAdditionalProperties().isEmpty() ? null : rule.getAdditionalProperties().remove("operation");
        if (single != null) operations.add(JSON.convertValue(single, StrimziAclOperation.class));
        note(rule, unknown);
        note(rule.getResource(), unknown);

        JsonNode resource = JSON.valueToTree(rule.getResource());
        String name = resource.path("name").asText("kafka-cluster");
        String pattern = resource.path("patternType").asText("literal");
        for (var operation : operations) {
            acls.add(String.join(" ", rule.getType().toValue(), operation.toValue(), rule.getResource().getType(), pattern, name, rule.getHost()));
        }
    }

    static void note(UnknownPropertyPreserving part, List<String> unknown) {
        if (part != null) unknown.addAll(part.getAdditionalProperties().keySet());
    }

    static Map<String, String> texts(Map<String, Object> config) {
        Map<String, String> texts = new TreeMap<>();
        if (config != null) config.forEach((name, value) -> texts.put(name, text(value)));
        return texts;
    }

    static String text(Object value) {
        if (value instanceof List<?> list) return list.stream().map(StrimziJudge::text).collect(Collectors.joining(","));
        return value == null ? null : value.toString();
    }
}
