"""Prints a partition's values with kafka-python 2.0, until it has "last" and is at the end offset: BOOTSTRAP TOPIC MAX_BYTES."""
import sys

import six

# The copy of six in kafka-python 2.0.2 does not load on Python 3.12 and later.
sys.modules["kafka.vendor.six.moves"] = six.moves

from kafka import KafkaConsumer, TopicPartition

partition = TopicPartition(sys.argv[2], 0)
consumer = KafkaConsumer(bootstrap_servers=sys.argv[1], auto_offset_reset="earliest", max_partition_fetch_bytes=int(sys.argv[3]))
consumer.assign([partition])
value = None
while value != b"last" or consumer.position(partition) < consumer.end_offsets([partition])[partition]:
    for record in consumer.poll(500).get(partition, []):
        value = record.value
        print(value.decode("latin1"), flush=True)
