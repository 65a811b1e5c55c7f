"""The same as Numbers.java, with librdkafka."""
import sys, threading
from confluent_kafka import Producer

brokers, topic, *settings = sys.argv[1:]
producer = Producer({'bootstrap.servers': brokers, **dict(setting.split('=') for setting in settings)})

def report(error, record):
    offset = -1 if record.offset() is None else record.offset()
    print(record.value().decode(), error or offset, flush=True)

def poll():
    while True:
        producer.poll(1)

threading.Thread(target=poll, daemon=True).start()
for line in sys.stdin:
    producer.produce(topic, line.strip(), partition=int(line) % 3, on_delivery=report)
