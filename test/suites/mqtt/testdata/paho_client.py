"""Paho in each version over each transport. Arguments: HOST PORT CA USER PASSWORD."""

import itertools
import queue
import sys

from paho.mqtt import client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

host, port, ca, user, password = sys.argv[1:]


def connect(name, version, transport, tls):
    """Returns a client with a persistent session, and the queue of its events."""
    v5, events = version == mqtt.MQTTv5, queue.Queue()
    client = mqtt.Client(
        mqtt.CallbackAPIVersion.VERSION2, name, None if v5 else False, protocol=version, transport=transport
    )
    client.username_pw_set(user, password)
    if tls:
        client.tls_set(ca)
    client.on_connect = lambda _client, _data, _flags, reason, _properties: events.put(reason)
    client.on_subscribe = lambda _client, _data, _id, reasons, _properties: events.put(reasons[0])
    client.on_message = lambda _client, _data, message: events.put((message.qos, message.payload))
    properties = Properties(PacketTypes.CONNECT)
    properties.SessionExpiryInterval = 600
    client.connect(host, int(port), **({"clean_start": False, "properties": properties} if v5 else {}))
    client.loop_start()
    assert events.get() == 0
    return client, events


def close(client):
    client.disconnect()
    client.loop_stop()


def check(topic, variant):
    reader, events = connect(topic, *variant)
    reader.subscribe(topic, 2)
    assert events.get() == 2
    close(reader)
    writer, _ = connect(topic + "-writer", *variant)
    messages = [(1, b"first"), (2, bytes(range(256)) * 300)]
    for qos, payload in messages:
        writer.publish(topic, payload, qos).wait_for_publish()
    reader, events = connect(topic, *variant)
    assert [events.get(), events.get()] == messages
    writer.publish(topic, b"live")
    assert events.get() == (0, b"live")
    close(reader)
    close(writer)
    print("ok", variant)


versions = (mqtt.MQTTv31, mqtt.MQTTv311, mqtt.MQTTv5)
for number, each in enumerate(itertools.product(versions, ("tcp", "websockets"), (False, True))):
    check(f"paho{number}", each)
