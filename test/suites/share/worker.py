"""Usage: worker.py BOOTSTRAP NAME COUNT

Prints COUNT deliveries of the topic NAME in the share group NAME. Each value says how to
acknowledge its record.
"""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

bootstrap, name, left = sys.argv[1], sys.argv[2], int(sys.argv[3])
consumer = ShareConsumer({"bootstrap.servers": bootstrap, "group.id": name, "share.acknowledgement.mode": "explicit"})
consumer.subscribe([name])
while left > 0:
    for message in consumer.poll(1):
        if message.error():
            sys.exit(str(message.error()))
        value = message.value().decode()
        print(f"{value}:{message.delivery_count()}")
        consumer.acknowledge(message, getattr(AcknowledgeType, value))
        left -= 1
    consumer.commit_sync()
consumer.close()
