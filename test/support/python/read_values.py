"""Prints the values of a topic's only partition, from its start until as many have come as asked for: CLIENT BOOTSTRAP TOPIC COUNT."""
import sys

client, bootstrap, topic, count = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])


def with_librdkafka():
    from confluent_kafka import Consumer

    consumer = Consumer({"bootstrap.servers": bootstrap, "client.id": client, "group.id": "values-rd", "auto.offset.reset": "earliest", "check.crcs": True})
    consumer.subscribe([topic])
    for _ in range(count):
        message = consumer.poll(200)
        assert message is not None and message.error() is None, message and message.error()
        print(message.value().decode())
    consumer.close()


def with_kafka_python():
    from kafka import KafkaConsumer

    consumer = KafkaConsumer(topic, client_id=client, bootstrap_servers=bootstrap, auto_offset_reset="earliest", isolation_level="read_committed")
    for _, message in zip(range(count), consumer):
        print(message.value.decode())
    consumer.close()


def with_aiokafka():
    import asyncio
    from aiokafka import AIOKafkaConsumer

    async def read():
        consumer = AIOKafkaConsumer(topic, client_id=client, bootstrap_servers=bootstrap, auto_offset_reset="earliest", isolation_level="read_committed")
        await consumer.start()
        for _ in range(count):
            print((await asyncio.wait_for(consumer.getone(), 200)).value.decode())
        await consumer.stop()

    asyncio.run(read())


{"confluent-kafka": with_librdkafka, "kafka-python": with_kafka_python, "aiokafka": with_aiokafka}[client]()
