"""librdkafka writes 0, 1, 2, … to three partitions with acks=all and reads them, until its input ends; then it reads
them again. A line of input is answered when records from after it have been read."""
import json
import select
import sys
import time
from confluent_kafka import Consumer, Producer, TopicPartition

quick = {"socket.timeout.ms": 8000, "socket.connection.setup.timeout.ms": 3000, "reconnect.backoff.max.ms": 500}
settings, topic = {**quick, **json.loads(sys.argv[1])}, sys.argv[2]
PARTITIONS = range(3)
deadline = time.monotonic() + 600


class Reader:
    def __init__(self):
        self.consumer = Consumer({**settings, "group.id": topic, "enable.auto.commit": False, "check.crcs": True})
        self.consumer.assign([TopicPartition(topic, partition, 0) for partition in PARTITIONS])
        self.counts = [0 for _ in PARTITIONS]

    def read(self):
        assert time.monotonic() < deadline, self.counts
        for message in self.consumer.consume(1000, 0.05):
            if message.error() is None:
                assert int(message.value()) == self.counts[message.partition()], (int(message.value()), self.counts)
                self.counts[message.partition()] += 1


errors = []
producer = Producer({**settings, "acks": "all", "enable.idempotence": True})
reader = Reader()
sent, asked = 0, None
while True:
    for partition in PARTITIONS:
        producer.produce(topic, str(sent).ljust(4000), partition=partition, on_delivery=lambda error, _: errors.append(error))
    sent += 1
    producer.poll(0)
    reader.read()
    if asked is not None and min(reader.counts) > asked[1]:
        print("reached", asked[0], min(reader.counts))
        asked = None
    if select.select([sys.stdin], [], [], 0)[0]:
        asked = (sys.stdin.readline().strip(), sent)
        if asked[0] == "":
            break

assert producer.flush(120) == 0
assert errors == [None] * (sent * len(PARTITIONS)), set(map(str, errors))
for each in [reader, Reader(), Reader()]:
    while min(each.counts) < sent:
        each.read()
    each.consumer.close()
