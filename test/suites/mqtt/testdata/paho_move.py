"""Prints what devices get from a broker. Arguments: HOST PORT DEVICES."""

import queue
import sys

from paho.mqtt import client as mqtt

host, port, devices = sys.argv[1:]


def visit(user, password, client_id, version):
    events = queue.Queue()
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, client_id, protocol=version)
    client.username_pw_set(user, password)
    client.will_set("forbidden/will", "gone")
    answers = queue.Queue()
    client.on_connect = lambda _client, _data, _flags, reason, _properties: answers.put(reason)
    client.on_subscribe = lambda _client, _data, _id, reasons, _properties: answers.put(reasons[0])
    client.on_publish = lambda _client, _data, _id, reason, _properties: answers.put(reason)
    client.on_message = lambda _client, _data, m: events.put((m.topic, m.qos, m.retain, m.payload))
    client.connect(host, int(port))
    client.loop_start()
    refused = answers.get(timeout=30).is_failure
    print(user, client_id, "refused" if refused else "connected")
    if not refused:
        talk(client, user, client_id, answers, events)
    client.disconnect()
    client.loop_stop()


def talk(client, user, client_id, answers, events):
    for topic in ("#", "$SYS/#", "forbidden/#"):
        client.subscribe(topic, 2)
        print(user, "subscribes to", topic, answers.get(timeout=30).value)
    topics = [f"plant/{user}/t", f"plant/{user}/secret", "plant/panel/t", "status/id-other", "broadcast/t"]
    for topic in topics + [f"status/id-{client_id}".replace("+", "x")]:
        client.publish(topic, "live", 1)
        print(user, "publishes to", topic, "refused" if answers.get(timeout=30).is_failure else "ok")
    if client_id == "+":  # no pattern applies to it, so it could not send the last messages
        return
    for qos in range(3):  # brokers keep the order only within one QoS
        client.publish(f"end/{user}", "end", qos)
    got = []
    while sum(m[3] == b"end" for m in got) < 3:
        got.append(events.get(timeout=30))
    for message in sorted(got):
        print(user, "gets", *message)


for number in range(int(devices)):
    visit(f"dev{number}", str(number), f"c{number}", (mqtt.MQTTv311, mqtt.MQTTv5)[number // 2 % 2])
visit("dev0", "0", "+", mqtt.MQTTv5)
visit("dev0", "wrong", "c0", mqtt.MQTTv311)
visit("stranger", "0", "c0", mqtt.MQTTv5)
visit(None, None, "c0", mqtt.MQTTv311)
