"""Uses a registry with Confluent's client and serializers. Each reader has a client of its own, so that it fetches the schema."""
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2


def client():
    return SchemaRegistryClient({"url": sys.argv[1]})


def round_trip(topic, serializer, deserializer, value):
    context = SerializationContext(topic, MessageField.VALUE)
    assert deserializer(serializer(value, context), context) == value, topic


def record(name, *fields):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields]})


def error_code(call):
    try:
        call()
    except SchemaRegistryError as error:
        return error.error_code


item = record("Item", ("sku", "string"))
client().register_schema("item", Schema(item, "AVRO"))
order = Schema(record("Order", ("item", "Item")), "AVRO", [SchemaReference("Item", "item", 1)])
for conf in [{}, {"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}]:
    round_trip("avro", AvroSerializer(client(), order, conf=conf), AvroDeserializer(client()), {"item": {"sku": "a"}})

shape = json.dumps({"title": "Shape", "type": "object", "properties": {"n": {"type": "integer"}}})
round_trip("json", JSONSerializer(shape, client()), JSONDeserializer(None, schema_registry_client=client()), {"n": 1})

file = text_format.Parse("""
name: "cart.proto" package: "shop" syntax: "proto3" dependency: "google/protobuf/timestamp.proto"
message_type {
  name: "Cart"
  field { name: "notes" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Cart.NotesEntry" }
  field { name: "placed_at" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
  field { name: "card" number: 3 label: LABEL_OPTIONAL type: TYPE_STRING oneof_index: 0 }
  field { name: "total" number: 4 label: LABEL_OPTIONAL type: TYPE_INT64 oneof_index: 1 proto3_optional: true }
  oneof_decl { name: "pay" } oneof_decl { name: "_total" }
  nested_type {
    name: "NotesEntry" options { map_entry: true }
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
    field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_INT32 }
  }
  nested_type { name: "Line" field { name: "text" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }
}
""", descriptor_pb2.FileDescriptorProto())
cart = descriptor_pool.Default().AddSerializedFile(file.SerializeToString()).message_types_by_name["Cart"]
Cart, Line = map(message_factory.GetMessageClass, [cart, cart.nested_types_by_name["Line"]])
for value in [Cart(notes={"a": 1}, placed_at=timestamp_pb2.Timestamp(seconds=1), card="c", total=0), Line(text="t")]:
    for conf in [{}, {"auto.register.schemas": False}]:
        reader = ProtobufDeserializer(type(value), {}, client())
        round_trip("proto", ProtobufSerializer(type(value), client(), conf), reader, value)
assert "optional int64 total = 4;" in client().get_latest_version("proto-value").schema.schema_str

registry = client()
other = Schema(record("Item", ("sku", "int")), "AVRO")
assert registry.test_compatibility("item", other) is False
assert error_code(lambda: registry.register_schema("item", other)) == 40901
assert error_code(lambda: registry.delete_subject("item")) == 42206
registry.set_compatibility("item", "NONE")
assert registry.get_compatibility("item") == "NONE"
registry.register_schema("item", other, normalize_schemas=True)
assert registry.get_versions("item") == [1, 2]
latest = client().get_latest_version("item")
assert json.loads(client().get_schema_by_guid(latest.guid).schema_str) == json.loads(other.schema_str)
assert registry.delete_version("item", 2) == 2
assert registry.delete_subject("json-value") == [1]
print("done")
