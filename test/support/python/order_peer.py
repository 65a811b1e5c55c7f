"""One order through Confluent's serdes: order_peer.py BROKERS REGISTRY CALLS, where a call is [action, format, argument].

`write` sends it to a topic. `read` decodes the bytes of a record and `file` those of an Avro file, both given as base64."""
import base64
import io
import json
import sys
from datetime import datetime, timezone
from decimal import Decimal

import fastavro
from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.common.protobuf import decimal_pb2
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

ORDER = {
    "id": 2**53 + 1,
    "amount": Decimal("19.99"),
    "at": datetime(2024, 8, 13, 9, 42, 0, 123000, timezone.utc),
    "note": None,
    "tags": {"city": "München"},
    "customer": {"name": "Ada"},
}


def record(type_name, **fields):
    return {"type": "record", "name": type_name, "fields": [{"name": name, "type": kind} for name, kind in fields.items()]}


AVRO = record(
    "shop.Order",
    id="long",
    amount={"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2},
    at={"type": "long", "logicalType": "timestamp-millis"},
    note=["null", "string"],
    tags={"type": "map", "values": "string"},
    customer="shop.Customer",
)
JSON = {
    "title": "Order",
    "type": "object",
    "properties": {
        "id": {"type": "integer"},
        "amount": {"type": "number"},
        "at": {"type": "string", "format": "date-time"},
        "note": {"type": ["string", "null"], "default": "none"},
        "tags": {"type": "object", "additionalProperties": {"type": "string"}, "connect.type": "map"},
        "customer": {"$ref": "customer.json"},
    },
}
REFERENCES = {
    "AVRO": ("shop.Customer", record("shop.Customer", name="string")),
    "JSON": ("customer.json", {"type": "object", "properties": {"name": {"type": "string"}}}),
}
FILES = [
    'name: "customer.proto" message_type { name: "Customer" field { name: "name" number: 1 type: TYPE_STRING } }',
    """name: "order.proto"
    dependency: ["customer.proto", "google/protobuf/timestamp.proto", "confluent/meta.proto", "%s"]
    message_type {
      name: "Order"
      field { name: "id" number: 1 type: TYPE_INT64 }
      field { name: "amount" number: 2 type: TYPE_MESSAGE type_name: ".confluent.type.Decimal"
              options { [confluent.field_meta] { params { key: "scale" value: "2" } } } }
      field { name: "at" number: 3 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
      field { name: "note" number: 4 type: TYPE_STRING oneof_index: 0 proto3_optional: true }
      field { name: "tags" number: 5 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }
      field { name: "customer" number: 6 type: TYPE_MESSAGE type_name: ".shop.Customer" }
      oneof_decl { name: "_note" }
      nested_type { name: "TagsEntry" options { map_entry: true }
        field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type: TYPE_STRING } }
    }"""
    % decimal_pb2.DESCRIPTOR.name,
]
pool = descriptor_pool.Default()
for text in FILES:
    described = text_format.Parse(text, descriptor_pb2.FileDescriptorProto(package="shop", syntax="proto3"))
    pool.AddSerializedFile(described.SerializeToString())
Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
client = SchemaRegistryClient({"url": sys.argv[2]})


def serialize(kind, context):
    if kind == "PROTOBUF":
        amount = {"value": int(ORDER["amount"] * 100).to_bytes(2, "big"), "scale": 2}
        return ProtobufSerializer(Order, client)(Order(**{**ORDER, "amount": amount}), context)
    name, customer = REFERENCES[kind]
    client.register_schema(name, Schema(json.dumps(customer), kind))
    schema = Schema(json.dumps(AVRO if kind == "AVRO" else JSON), kind, [SchemaReference(name, name, 1)])
    if kind == "AVRO":
        return AvroSerializer(client, schema)(ORDER, context)
    return JSONSerializer(schema, client)({**ORDER, "amount": float(ORDER["amount"]), "at": iso(ORDER["at"])}, context)


def write(kind, topic):
    errors = []
    producer = Producer({"bootstrap.servers": sys.argv[1]})
    value = serialize(kind, SerializationContext(topic, MessageField.VALUE))
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None], errors


def read(kind, text):
    data, context = base64.b64decode(text), SerializationContext(kind, MessageField.VALUE)
    if kind == "AVRO":
        return shown(AvroDeserializer(client)(data, context))
    if kind == "JSON":
        return shown(JSONDeserializer(None, schema_registry_client=client)(data, context))
    order = ProtobufDeserializer(Order, schema_registry_client=client)(data, context)
    return shown({
        "id": order.id,
        "amount": Decimal(int.from_bytes(order.amount.value, "big", signed=True)).scaleb(-order.amount.scale),
        "at": order.at.ToDatetime(timezone.utc),
        "note": order.note if order.HasField("note") else None,
        "tags": dict(order.tags),
        "customer": {"name": order.customer.name},
    })


def file(_, text):
    [order] = fastavro.reader(io.BytesIO(base64.b64decode(text)))
    return shown(order)


def iso(at):
    return at if isinstance(at, str) else at.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def shown(order):
    return {**order, "id": str(order["id"]), "amount": str(order["amount"]), "at": iso(order["at"])}


ACTIONS = {"write": write, "read": read, "file": file}
json.dump([ACTIONS[action](kind, argument) for action, kind, argument in json.loads(sys.argv[3])], sys.stdout)
