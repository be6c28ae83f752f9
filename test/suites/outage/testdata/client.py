"""Usage: client.py PROPERTIES TOPIC GROUP. The type app in apps_test.go describes the output."""

import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer


def report(event, error, message):
    if not error:
        print(event, message.partition(), message.value().decode(), flush=True)


path, topic, group = sys.argv[1:]
lines = Path(path).read_text().splitlines()
settings = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
producer = Producer(settings | {"on_delivery": lambda error, m: report("write", error, m)})
consumer = Consumer(settings | {"group.id": group})
consumer.subscribe([topic])
end = time.monotonic() + 600
while time.monotonic() < end:
    for partition in range(3):
        producer.produce(topic, str(time.time_ns() // 10**6), partition=partition)
    for message in consumer.consume(1000, 0.1):
        report("read", message.error(), message)
    producer.poll(0)
