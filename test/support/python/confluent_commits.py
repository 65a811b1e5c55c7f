"""librdkafka commits 0, 1, 2, … to three partitions, with aborted transactions between, until its input ends; then it reads
them. A line of input is answered when a transaction from after it has been committed."""
import json
import select
import sys
import time
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

quick = {"socket.timeout.ms": 8000, "socket.connection.setup.timeout.ms": 3000, "reconnect.backoff.max.ms": 500}
settings, topic = {**quick, **json.loads(sys.argv[1])}, sys.argv[2]
PARTITIONS = range(3)
deadline = time.monotonic() + 600
producer = Producer({**settings, "transactional.id": topic, "topic.metadata.refresh.interval.ms": 3000})


def succeeds(call):
    while True:
        assert time.monotonic() < deadline
        try:
            call(30)
            return True
        except KafkaException as failure:
            if failure.args[0].txn_requires_abort():
                succeeds(producer.abort_transaction)
                return False
            if not failure.args[0].retriable():
                raise


def transact(value, end):
    producer.begin_transaction()
    for partition in PARTITIONS:
        producer.produce(topic, str(value), partition=partition)
    producer.flush(30)
    return succeeds(end)


succeeds(producer.init_transactions)
committed, asked = 0, None
while asked != "":
    transact(-1, producer.abort_transaction)
    if not transact(committed, producer.commit_transaction):
        continue
    committed += 1
    if asked is not None:
        print("reached", asked)
    asked = sys.stdin.readline().strip() if select.select([sys.stdin], [], [], 0.1)[0] else None

consumer = Consumer({**settings, "group.id": topic, "enable.auto.commit": False, "isolation.level": "read_committed"})
consumer.assign([TopicPartition(topic, partition, 0) for partition in PARTITIONS])
counts = [0 for _ in PARTITIONS]
while min(counts) < committed:
    assert time.monotonic() < deadline, counts
    for message in consumer.consume(1000, 0.05):
        if message.error() is None:
            assert int(message.value()) == counts[message.partition()], (message.value(), counts)
            counts[message.partition()] += 1
consumer.close()
