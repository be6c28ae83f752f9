"""Appends conditionally with librdkafka. writers_test.go describes the protocol."""
import os
import sys
import threading

from confluent_kafka import KafkaError, Producer

producers = {}


def serve(producer):
    while True:
        producer.poll(1)


def report(name):
    def delivered(error, _message):
        if error is None:
            outcome = "ok"
        elif error.code() == KafkaError.POLICY_VIOLATION:
            outcome = "refused"
        else:
            outcome = f"unknown {error.name()}"
        os.write(1, f"{name} {outcome}\n".encode())

    return delivered


for line in sys.stdin:
    name, key, own, after = line.rstrip("\n").split(" ")
    if name not in producers:
        producers[name] = Producer({
            "bootstrap.servers": sys.argv[1],
            "enable.idempotence": True,
            "partitioner": "murmur2_random",
            "linger.ms": 0,
            "log_level": 2,
        })
        threading.Thread(target=serve, args=(producers[name],), daemon=True).start()
    headers = [("cairn-id", own), ("cairn-after", after)]
    producers[name].produce(sys.argv[2], key=key, value=own, headers=headers, on_delivery=report(name))
