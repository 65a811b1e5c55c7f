// Prints the APIs, errors, features and settings of the Kafka on the class path as JSON, in the form of definitions/. No documentation is read.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.errors.InvalidMetadataException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.metadata.MetadataRecordType;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.MetadataVersion;

public class Facts {
  public static void main(String[] args) throws Exception {
    Map<String, Object> configs = row(
        "broker", settings(configDef("org.apache.kafka.server.config.AbstractKafkaConfig", "CONFIG_DEF"), true),
        "topic", settings(configDef("org.apache.kafka.storage.internals.log.LogConfig", "CONFIG"), false),
        "group", settings(configDef("org.apache.kafka.coordinator.group.GroupConfig", "CONFIG_DEF"), false),
        "producer", settings(configDef("org.apache.kafka.clients.producer.ProducerConfig", "CONFIG"), false),
        "consumer", settings(configDef("org.apache.kafka.clients.consumer.ConsumerConfig", "CONFIG"), false),
        "admin", settings(configDef("org.apache.kafka.clients.admin.AdminClientConfig", "CONFIG"), false));
    List<Object> records = new ArrayList<>();
    for (MetadataRecordType type : MetadataRecordType.values())
      records.add(row("name", type.name(), "id", type.id(), "lowestSupportedVersion", type.lowestSupportedVersion(),
          "highestSupportedVersion", type.highestSupportedVersion()));
    System.out.println(new ObjectMapper().writeValueAsString(row("apis", apis(), "errors", errors(), "metadataRecordType", records,
        "latestProduction", MetadataVersion.LATEST_PRODUCTION.version(), "levels", levels(), "features", features(), "configs", configs)));
  }

  /** Pairs of name and value; a null value is left out. */
  static Map<String, Object> row(Object... pairs) {
    Map<String, Object> row = new LinkedHashMap<>();
    for (int i = 0; i < pairs.length; i += 2) if (pairs[i + 1] != null) row.put((String) pairs[i], pairs[i + 1]);
    return row;
  }

  static List<Object> apis() {
    List<Object> rows = new ArrayList<>();
    for (ApiKeys api : ApiKeys.values()) {
      if (!api.hasValidVersion()) continue;
      short max = api.latestVersion(true);
      Object flexibleFrom = "none";
      for (short version = max; version >= api.oldestVersion() && api.requestHeaderVersion(version) == 2; version--) flexibleFrom = version;
      rows.add(row("key", api.id, "name", api.name, "enum", api.name(),
          "listeners", api.messageType.listeners().stream().map(type -> type.name().toLowerCase(Locale.ROOT)).sorted().toList(),
          "min", api.oldestVersion(), "max", max, "maxStable", api.latestVersion(false), "flexibleFrom", flexibleFrom,
          "advertisedMin", api == ApiKeys.PRODUCE ? 0 : api.oldestVersion(), "advertisedMax", api.latestVersion(false),
          "responseHeaderAtMax", api.responseHeaderVersion(max), "clusterAction", api.clusterAction, "forwardable", api.forwardable));
    }
    return rows;
  }

  static List<Object> errors() {
    List<Object> rows = new ArrayList<>();
    for (Errors error : Errors.values()) {
      Exception exception = error.exception();
      rows.add(row("code", error.code(), "name", error.name(), "retriable", exception instanceof RetriableException,
          "refreshMetadata", exception instanceof InvalidMetadataException ? true : null,
          "exception", exception == null ? null : exception.getClass().getSimpleName()));
    }
    return rows;
  }

  static List<Object> levels() {
    List<Object> rows = new ArrayList<>();
    for (MetadataVersion v : MetadataVersion.VERSIONS) {
      Map<String, Object> defaults = row();
      for (Feature feature : Feature.PRODUCTION_FEATURES) defaults.put(feature.featureName(), feature.defaultLevel(v));
      rows.add(row("level", v.featureLevel(), "name", v.version(), "short", v.shortVersion(), "production", v.isProduction(),
          "didMetadataChange", v.didMetadataChange(), "registerBrokerRecord", v.registerBrokerRecordVersion(),
          "registerControllerRecord", v.isControllerRegistrationSupported() ? v.registerControllerRecordVersion() : null,
          "partitionRecord", v.partitionRecordVersion(), "partitionChangeRecord", v.partitionChangeRecordVersion(),
          "fetchRequest", v.fetchRequestVersion(), "listOffsetsRequest", v.listOffsetRequestVersion(), "scram", v.isScramSupported(),
          "metadataTransactions", v.isMetadataTransactionSupported(), "delegationToken", v.isDelegationTokenSupported(),
          "dirAssignment", v.isDirectoryAssignmentSupported(), "elr", v.isElrSupported(), "migration", v.isMigrationSupported(),
          "cordonedLogDirs", v.isCordonedLogDirsSupported(), "leaderEpochBumpOnIsrShrink", v.isLeaderEpochBumpRequiredOnIsrShrink(),
          "defaults", defaults));
    }
    return rows;
  }

  static List<Object> features() {
    List<Object> rows = new ArrayList<>();
    for (Feature feature : Feature.PRODUCTION_FEATURES) {
      List<Object> levels = new ArrayList<>();
      for (var level : feature.featureVersions())
        levels.add(row("level", level.featureLevel(), "name", level.toString(), "bootstrapMetadataVersion",
            level.bootstrapMetadataVersion().version(), "dependencies", level.dependencies().isEmpty() ? null : level.dependencies()));
      rows.add(row("feature", feature.featureName(), "minimumProduction", feature.minimumProduction(),
          "latestProduction", feature.latestProduction(), "latestTesting", feature.latestTesting(), "levels", levels));
    }
    return rows;
  }

  static ConfigDef configDef(String className, String fieldName) throws Exception {
    var field = Class.forName(className).getDeclaredField(fieldName);
    field.setAccessible(true);
    return (ConfigDef) field.get(null);
  }

  static List<Object> settings(ConfigDef definitions, boolean isBroker) {
    Map<String, String> modes = org.apache.kafka.server.config.DynamicBrokerConfig.dynamicConfigUpdateModes();
    List<Object> rows = new ArrayList<>();
    for (ConfigDef.ConfigKey key : new TreeMap<>(definitions.configKeys()).values()) {
      Map<String, Object> row = row("name", key.name, "type", key.type.name());
      if (key.hasDefault()) row.put("default", key.defaultValue instanceof Class<?> type ? type.getName() : plain(key.defaultValue));
      else row.put("required", true);
      // Only ranges have a text that packages/foundation/config can parse.
      row.putAll(row("valid", key.validator instanceof ConfigDef.Range ? key.validator.toString() : null, "importance", key.importance.name(),
          "dynamic", isBroker ? modes.getOrDefault(key.name, "read-only") : null, "internal", key.internalConfig ? true : null));
      rows.add(row);
    }
    return rows;
  }

  static Object plain(Object value) {
    if (value instanceof List<?> list) return list.stream().map(item -> item instanceof Class<?> type ? type.getName() : item).toList();
    return value instanceof org.apache.kafka.common.config.types.Password password ? password.value() : value;
  }
}
