"""librdkafka through confluent-kafka: writes the lines of standard input to a topic, or prints the given number of its first values."""
import json
import sys
from confluent_kafka import Consumer, Producer, TopicPartition

settings, topic = json.loads(sys.argv[1]), sys.argv[2]

if len(sys.argv) == 3:
    errors = []
    producer = Producer({**settings, "enable.idempotence": True})
    for line in sys.stdin.read().splitlines():
        producer.produce(topic, line, partition=0, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(300) == 0
    assert all(error is None for error in errors), set(map(str, errors))
else:
    consumer = Consumer({**settings, "group.id": "lines", "enable.auto.commit": False, "check.crcs": True})
    consumer.assign([TopicPartition(topic, 0, 0)])
    missing = int(sys.argv[3])
    while missing > 0:
        message = consumer.poll()
        if message.error() is None:
            print(message.value().decode())
            missing -= 1
        else:
            print(message.error(), file=sys.stderr)
    consumer.close()
