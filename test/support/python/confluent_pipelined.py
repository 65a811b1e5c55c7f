"""librdkafka sends 0 to 9 to each of 12 partitions without waiting for responses, and prints how many records failed."""
import sys
import time
from confluent_kafka import KafkaException, Producer

servers, topic, is_transactional = sys.argv[1], sys.argv[2], sys.argv[3] == "transactions"
settings = {"bootstrap.servers": servers, "enable.idempotence": True, "linger.ms": 0, "message.timeout.ms": 5000}
producer = Producer({**settings, **({"transactional.id": topic} if is_transactional else {})})
producer.list_topics(topic)
if is_transactional:
    producer.init_transactions()
else:
    # Records that wait for the producer id would form a single batch.
    producer.poll(1.5)

errors = []
for partition in range(12):
    if is_transactional:
        producer.begin_transaction()
    try:
        for value in range(10):
            producer.produce(topic, str(value), partition=partition, on_delivery=lambda error, _: errors.append(error))
            time.sleep(0.015)
        producer.flush()
        if is_transactional:
            producer.commit_transaction()
    except KafkaException as error:
        errors.append(error)
        producer.abort_transaction()
print(sum(error is not None for error in errors))
