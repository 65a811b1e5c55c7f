"""Runs transactions with librdkafka, for test/groups/late-requests, which describes the arguments and the output."""
import sys
import threading
import time
from confluent_kafka import KafkaException, Producer

broker, name, count, concurrent = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4] == "true"
done = threading.Event()


def open_producer():
    opened = Producer({"bootstrap.servers": broker, "client.id": name, "transactional.id": name, "log_level": 0})
    opened.init_transactions(60)
    opened.list_topics(name, 30)
    return opened


def query():
    while not done.is_set():
        producer.list_topics(name, 30)
        time.sleep(0.02)


producer = open_producer()
for _ in range(4 if concurrent else 0):
    threading.Thread(target=query).start()
try:
    for index in range(count):
        try:
            producer.begin_transaction()
            producer.produce(name, value=str(index), partition=0)
            producer.flush(30)
            if index % 2 == 0:
                producer.commit_transaction(30)
                print(index, "committed")
            else:
                producer.abort_transaction(30)
                print(index, "aborted")
        except KafkaException as error:
            print(index, "error", error)
            producer = open_producer()
finally:
    done.set()
