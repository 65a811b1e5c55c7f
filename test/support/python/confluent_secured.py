"""librdkafka through confluent-kafka over TLS with SCRAM: what the user may do, may not do, and a wrong password."""
import sys
import time
from confluent_kafka import Consumer, Producer

bootstrap, ca, user, password = sys.argv[1:]


def settings(secret, **more):
    return {"bootstrap.servers": bootstrap, "security.protocol": "SASL_SSL", "ssl.ca.location": ca, "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": user, "sasl.password": secret, **more}


outcomes = {}
producer = Producer(settings(password, **{"enable.idempotence": True}))
for topic in ["orders", "secret"]:
    producer.produce(topic, b"from librdkafka", on_delivery=lambda error, message: outcomes.update({message.topic(): error}))
assert producer.flush(60) == 0
assert outcomes["orders"] is None, outcomes["orders"]
assert outcomes["secret"].name() == "TOPIC_AUTHORIZATION_FAILED", outcomes["secret"]

consumer = Consumer(settings(password, **{"group.id": "python", "auto.offset.reset": "earliest"}))
consumer.subscribe(["orders"])
deadline = time.monotonic() + 60
values = []
while b"from librdkafka" not in values:
    assert time.monotonic() < deadline, values
    message = consumer.poll(1)
    if message is not None:
        assert message.error() is None, message.error()
        values.append(message.value())
consumer.close()

errors = []
wrong = Producer(settings("wrong-secret", error_cb=errors.append))
deadline = time.monotonic() + 30
while not any(error.name() == "_AUTHENTICATION" for error in errors):
    assert time.monotonic() < deadline, errors
    wrong.poll(0.2)
