"""Sends a record through Kafka with each serializer of confluent-kafka. Usage: REGISTRY BROKER"""
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.api.monitored_resource_pb2 import (
    MonitoredResourceMetadata,  # has a map, and imports other files
)

url, broker = sys.argv[1:]
producer = Producer({"bootstrap.servers": broker})
consumer = Consumer({"bootstrap.servers": broker, "group.id": "serializers", "fetch.wait.max.ms": 20})
avro = json.dumps({"type": "record", "name": "Reading", "fields": [{"name": "celsius", "type": "double"}]})
document = json.dumps({"title": "Reading", "type": "object", "properties": {"celsius": {"type": "number"}}})


def registry():
    """Returns a client with an empty cache."""
    return SchemaRegistryClient({"url": url})


formats = {
    "avro": ({"celsius": 21.5}, lambda conf: AvroSerializer(registry(), avro, conf=conf), lambda: AvroDeserializer(registry())),
    "json": ({"celsius": 21.5}, lambda conf: JSONSerializer(document, registry(), conf=conf), lambda: JSONDeserializer(None, schema_registry_client=registry())),
    "protobuf": (
        MonitoredResourceMetadata(user_labels={"hall": "Süd"}),
        lambda conf: ProtobufSerializer(MonitoredResourceMetadata, registry(), conf),
        lambda: ProtobufDeserializer(MonitoredResourceMetadata, {}, registry()),
    ),
}
settings = [
    {},
    {"normalize.schemas": True},
    {"auto.register.schemas": False},
    {"auto.register.schemas": False, "use.latest.version": True},
    {"schema.id.serializer": header_schema_id_serializer},
]
for topic, (value, serializer, deserializer) in formats.items():
    for offset, conf in enumerate(settings):
        context = SerializationContext(topic, MessageField.VALUE, [])
        producer.produce(topic, serializer(conf)(value, context), headers=context.headers, partition=0)
        assert producer.flush(60) == 0
        consumer.assign([TopicPartition(topic, 0, offset)])
        record = consumer.poll(60)
        assert bool(record.headers()) == ("schema.id.serializer" in conf)
        got = deserializer()(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers()))
        assert got == value, (topic, conf, got)
    assert registry().get_versions(topic + "-value") == [1]
consumer.close()
