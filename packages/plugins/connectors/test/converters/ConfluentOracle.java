// Runs Confluent's converters and serializers for confluent-recorder.ts: one JSON request per line, one result per line.
// confluent-values.ts describes the JSON form of values.

import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import io.confluent.kafka.schemaregistry.*;
import io.confluent.kafka.schemaregistry.avro.*;
import io.confluent.kafka.schemaregistry.client.*;
import io.confluent.kafka.schemaregistry.json.*;
import io.confluent.kafka.schemaregistry.protobuf.*;
import io.confluent.kafka.serializers.KafkaAvroSerializer;
import io.confluent.kafka.serializers.json.KafkaJsonSchemaSerializer;
import io.confluent.kafka.serializers.protobuf.KafkaProtobufSerializer;
import java.io.*;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.connect.data.*;
import org.apache.kafka.connect.storage.Converter;

public class ConfluentOracle {
  static final ObjectMapper JSON = new ObjectMapper().enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS);
  static final HexFormat HEX = HexFormat.of();

  final JsonNode request;
  final String type;
  final Map<String, Object> settings = new HashMap<>(Map.of("schema.registry.url", "mock://unused"));
  final SchemaRegistryClient registry =
      new MockSchemaRegistryClient(List.of(new AvroSchemaProvider(), new JsonSchemaProvider(), new ProtobufSchemaProvider()));

  ConfluentOracle(JsonNode request) {
    this.request = request;
    type = request.get("type").asText();
    request.path("settings").properties().forEach(one -> settings.put(one.getKey(), one.getValue().asText()));
  }

  public static void main(String[] arguments) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var output = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    System.setOut(System.err);
    for (String line; (line = input.readLine()) != null; ) {
      Object result;
      try {
        result = new ConfluentOracle(JSON.readTree(line)).run();
      } catch (Throwable error) {
        while (error.getCause() != null) error = error.getCause();
        result = Map.of("error", error.toString());
      }
      output.println(JSON.writeValueAsString(result));
    }
  }

  Object run() throws Exception {
    switch (request.get("action").asText()) {
      case "write":
        Schema schema = schema(request.get("schema"));
        return written(converter().fromConnectData("t", schema, value(schema, request.get("value"))));
      case "serialize":
        return written(serialize(parse(), request.get("json").asText()));
      default:
        byte[] payload = HEX.parseHex(request.get("hex").asText());
        int id = registry.register("t-value", parse());
        var read = converter().toConnectData("t", ByteBuffer.allocate(5 + payload.length).put((byte) 0).putInt(id).put(payload).array());
        var result = new LinkedHashMap<String, Object>();
        result.put("schema", describe(read.schema(), 0));
        result.put("value", show(read.value()));
        return result;
    }
  }

  ParsedSchema parse() {
    String text = request.get("text").asText();
    return type.equals("AVRO") ? new AvroSchema(text) : type.equals("JSON") ? new JsonSchema(text) : new ProtobufSchema(text);
  }

  Converter converter() {
    Converter converter = type.equals("AVRO") ? new io.confluent.connect.avro.AvroConverter(registry)
        : type.equals("JSON") ? new io.confluent.connect.json.JsonSchemaConverter(registry)
        : new io.confluent.connect.protobuf.ProtobufConverter(registry);
    converter.configure(settings, false);
    return converter;
  }

  byte[] serialize(ParsedSchema schema, String json) throws Exception {
    if (schema instanceof ProtobufSchema proto)
      return new KafkaProtobufSerializer<>(registry, settings).serialize("t", (com.google.protobuf.Message) ProtobufSchemaUtils.toObject(json, proto));
    if (schema instanceof JsonSchema described)
      return new KafkaJsonSchemaSerializer<>(registry, settings).serialize("t", JsonSchemaUtils.envelope(described, JSON.readTree(json)));
    var avro = ((AvroSchema) schema).rawSchema();
    Object value = new org.apache.avro.generic.GenericDatumReader<>(avro).read(null, org.apache.avro.io.DecoderFactory.get().jsonDecoder(avro, json));
    if (!(value instanceof org.apache.avro.generic.GenericContainer)) value = new io.confluent.kafka.serializers.NonRecordContainer(avro, value);
    return new KafkaAvroSerializer(registry, settings).serialize("t", value);
  }

  Object written(byte[] bytes) throws Exception {
    if (bytes == null) return Map.of();
    var schema = registry.getSchemaById(ByteBuffer.wrap(bytes).getInt(1));
    if (!schema.references().isEmpty()) throw new IllegalStateException("references: " + schema.references());
    return new TreeMap<>(Map.of("text", schema.canonicalString(), "hex", HEX.formatHex(bytes, 5, bytes.length)));
  }

  static Schema schema(JsonNode node) {
    if (node == null || node.isNull()) return null;
    var type = Schema.Type.valueOf(node.get("type").asText());
    var builder = type == Schema.Type.ARRAY ? SchemaBuilder.array(schema(node.get("values")))
        : type == Schema.Type.MAP ? SchemaBuilder.map(schema(node.get("keys")), schema(node.get("values")))
        : SchemaBuilder.type(type);
    for (var field : node.path("fields")) builder.field(field.get("name").asText(), schema(field.get("schema")));
    if (node.path("optional").asBoolean()) builder.optional();
    if (node.has("name")) builder.name(node.get("name").asText());
    if (node.has("version")) builder.version(node.get("version").asInt());
    if (node.has("doc")) builder.doc(node.get("doc").asText());
    node.path("parameters").properties().forEach(one -> builder.parameter(one.getKey(), one.getValue().asText()));
    if (!node.has("default")) return builder.build();
    builder.defaultValue(value(builder, node.get("default")));
    return type == Schema.Type.STRUCT ? builder : builder.build();
  }

  static Object value(Schema schema, JsonNode node) {
    if (node == null || node.isNull()) return null;
    if (schema == null) return JSON.convertValue(node, Object.class);
    String text = node.asText(), rest = text.substring(text.indexOf(':') + 1);
    if (text.startsWith("decimal:")) return new BigDecimal(rest);
    if (text.startsWith("ms:")) return new java.util.Date(Long.parseLong(rest));
    switch (schema.type()) {
      case INT8: return Byte.valueOf(rest);
      case INT16: return Short.valueOf(rest);
      case INT32: return Integer.valueOf(rest);
      case INT64: return Long.valueOf(rest);
      case FLOAT32: return Float.valueOf(rest);
      case FLOAT64: return Double.valueOf(rest);
      case BOOLEAN: return node.asBoolean();
      case STRING: return text;
      case BYTES: return HEX.parseHex(rest);
      case ARRAY:
        var list = new ArrayList<>();
        for (var item : node) list.add(value(schema.valueSchema(), item));
        return list;
      case MAP:
        var map = new LinkedHashMap<>();
        if (!node.has("entries")) node.properties().forEach(one -> map.put(one.getKey(), value(schema.valueSchema(), one.getValue())));
        for (var entry : node.path("entries")) map.put(value(schema.keySchema(), entry.get(0)), value(schema.valueSchema(), entry.get(1)));
        return map;
      default:
        var struct = new Struct(schema);
        for (var field : schema.fields())
          if (node.hasNonNull(field.name())) struct.put(field, value(field.schema(), node.get(field.name())));
        return struct;
    }
  }

  static Object describe(Schema schema, int depth) {
    if (schema == null) return null;
    if (depth > 6) return "deep";
    var result = new LinkedHashMap<String, Object>();
    result.put("type", schema.type());
    result.put("optional", schema.isOptional() ? true : null);
    result.put("name", schema.name());
    result.put("version", schema.version());
    result.put("doc", schema.doc());
    result.put("parameters", schema.parameters() == null || schema.parameters().isEmpty() ? null : schema.parameters());
    result.put("default", show(schema.defaultValue()));
    if (schema.type() == Schema.Type.MAP) result.put("keys", describe(schema.keySchema(), depth + 1));
    if (schema.type() == Schema.Type.MAP || schema.type() == Schema.Type.ARRAY) result.put("values", describe(schema.valueSchema(), depth + 1));
    if (schema.type() == Schema.Type.STRUCT)
      result.put("fields", schema.fields().stream().map(one -> new TreeMap<>(Map.of("name", one.name(), "schema", describe(one.schema(), depth + 1)))).toList());
    result.values().removeIf(Objects::isNull);
    return result;
  }

  static Object show(Object value) {
    if (value instanceof BigDecimal decimal) return "decimal:" + decimal;
    if (value instanceof java.util.Date date) return "ms:" + date.getTime();
    if (value instanceof ByteBuffer buffer) return show(org.apache.kafka.common.utils.Utils.toArray(buffer));
    if (value instanceof byte[] bytes) return "hex:" + HEX.formatHex(bytes);
    if (value instanceof Long whole && Math.abs((double) whole) >= 0x1p53) return "long:" + whole;
    if (value instanceof Float || value instanceof Double) {
      double number = ((Number) value).doubleValue();
      return Double.isFinite(number) ? number : "float:" + number;
    }
    if (value instanceof Collection<?> items) return items.stream().map(ConfluentOracle::show).toList();
    var object = new LinkedHashMap<String, Object>();
    if (value instanceof Struct struct) {
      for (var field : struct.schema().fields()) object.put(field.name(), show(struct.getWithoutDefault(field.name())));
    } else if (value instanceof Map<?, ?> map) {
      if (map.keySet().stream().allMatch(String.class::isInstance)) map.forEach((key, item) -> object.put((String) key, show(item)));
      else object.put("entries", map.entrySet().stream().map(one -> Arrays.asList(show(one.getKey()), show(one.getValue()))).toList());
    } else return value;
    return object;
  }
}
