"""kafka-python over TLS: tls.py HOST:PORT CA-FILE USER PASSWORD, or CA-FILE CERTIFICATE-FILE. It writes a record and reads it."""

import os
import sys

from kafka import KafkaConsumer, KafkaProducer, TopicPartition

address, ca, who, *password = sys.argv[1:]
settings: dict[str, object] = {"bootstrap_servers": address, "ssl_cafile": ca, "ssl_check_hostname": True, "security_protocol": "SSL"}
if password:
    settings |= {
        "security_protocol": "SASL_SSL",
        "sasl_mechanism": "SCRAM-SHA-256",
        "sasl_plain_username": who,
        "sasl_plain_password": password[0],
    }
else:
    settings |= {"ssl_certfile": who, "ssl_keyfile": who}
topic = f"python-{os.getpid()}"
producer = KafkaProducer(**settings)
producer.send(topic, b"hello").get(timeout=20)
producer.close()
consumer = KafkaConsumer(**settings, auto_offset_reset="earliest", consumer_timeout_ms=20000)
consumer.assign([TopicPartition(topic, 0)])
if next(consumer).value != b"hello":
    sys.exit("another value came back")
consumer.close()
