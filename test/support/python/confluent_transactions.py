"""librdkafka in transactions: commit, abort, offsets of a group, and a producer whose id another one has taken."""
import sys
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

bootstrap, records = sys.argv[1], int(sys.argv[2])
admin = AdminClient({"bootstrap.servers": bootstrap})
for future in admin.create_topics([NewTopic(name, 2, 1) for name in ("rd-in", "rd-out")]).values():
    future.result(30)


def producer_of(transactional_id):
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": transactional_id})
    producer.init_transactions(30)
    return producer


def consumer_of(group):
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                     "isolation.level": "read_committed"})


def committed(topic):
    reader = consumer_of("reader")
    partitions = [TopicPartition(topic, p, 0) for p in (0, 1)]
    reader.assign(partitions)
    # A commit is acknowledged before its markers are written, so the last stable offset may still be before its records.
    uncommitted = Consumer({"bootstrap.servers": bootstrap, "group.id": "ends", "isolation.level": "read_uncommitted"})
    ends = {p.partition: uncommitted.get_watermark_offsets(p, timeout=30)[1] for p in partitions}
    uncommitted.close()
    values = []
    while any(p.offset < ends[p.partition] for p in reader.position(partitions)):
        message = reader.poll(1)
        if message is not None:
            assert message.error() is None, message.error()
            values.append(message.value().decode())
    reader.close()
    return values


filler = producer_of("rd-filler")
filler.begin_transaction()
for i in range(records):
    filler.produce("rd-in", value=str(i), partition=i % 2)
filler.commit_transaction(30)

consumer = consumer_of("rd-copy")
consumer.subscribe(["rd-in"])
producer = producer_of("rd-copy")
copied = 0
round = 0
while copied < records:
    messages = consumer.consume(37, 1)
    if not messages:
        continue
    producer.begin_transaction()
    for message in messages:
        assert message.error() is None, message.error()
        producer.produce("rd-out", value=message.value(), partition=message.partition())
    producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), 30)
    round += 1
    if round % 3 == 2:
        producer.abort_transaction(30)
        for partition in consumer.committed(consumer.assignment(), 30):
            consumer.seek(TopicPartition(partition.topic, partition.partition, max(partition.offset, 0)))
    else:
        producer.commit_transaction(30)
        copied += len(messages)
consumer.close()
values = committed("rd-out")
assert sorted(values, key=int) == [str(i) for i in range(records)], len(values)

producer.begin_transaction()
producer.produce("rd-out", value="zombie")
producer.flush(30)
heir = producer_of("rd-copy")
try:
    producer.commit_transaction(30)
    raise AssertionError("the zombie must not commit")
except KafkaException as error:
    assert error.args[0].fatal() or error.args[0].txn_requires_abort(), error
heir.begin_transaction()
heir.produce("rd-out", value="-1")
heir.commit_transaction(30)
assert sorted(committed("rd-out"), key=int)[:2] == ["-1", "0"]
print("TRANSACTIONS OK", len(values))
