// Encodes and decodes each format with both npm clients. Each step has a new client, and so an empty
// cache. Usage: node serializers.js REGISTRY
const assert = require("node:assert");
const kafkajs = require("@kafkajs/confluent-schema-registry");
const confluent = require("@confluentinc/schemaregistry");
const { create } = require("@bufbuild/protobuf");
const { SourceContextSchema } = require("@bufbuild/protobuf/wkt");

const url = process.argv[2];
const reading = { celsius: 21.5 };
const schemas = {
  AVRO: JSON.stringify({ type: "record", name: "Reading", namespace: "plant", fields: [{ name: "celsius", type: "double" }] }),
  JSON: JSON.stringify({ type: "object", properties: { celsius: { type: "number" } } }),
  PROTOBUF: 'syntax = "proto3"; package plant; message Reading { double celsius = 1; }',
};

async function testKafkajs() {
  const client = () => new kafkajs.SchemaRegistry({ host: url });
  for (const [type, schema] of Object.entries(schemas)) {
    const subject = `kafkajs-${type}-value`;
    const { id } = await client().register({ type, schema }, { subject });
    assert.equal((await client().register({ type, schema }, { subject })).id, id);
    assert.equal(await client().getLatestSchemaId(subject), id);
    assert.equal(await client().getRegistryIdBySchema(subject, { type, schema }), id);
    assert.deepEqual({ ...(await client().decode(await client().encode(id, reading))) }, reading);
  }
}

async function testConfluent() {
  const client = () => new confluent.SchemaRegistryClient({ baseURLs: [url] });
  const values = { Avro: reading, Json: reading, Protobuf: create(SourceContextSchema, { fileName: "a" }) };
  for (const [format, value] of Object.entries(values)) {
    for (const settings of [{ autoRegisterSchemas: true }, { useLatestVersion: true }]) {
      const serializer = new confluent[`${format}Serializer`](client(), confluent.SerdeType.VALUE, settings);
      serializer.registry?.add(SourceContextSchema);
      const bytes = await serializer.serialize(`confluent-${format}`, value);
      const deserializer = new confluent[`${format}Deserializer`](client(), confluent.SerdeType.VALUE, {});
      assert.deepEqual({ ...(await deserializer.deserialize(`confluent-${format}`, bytes)) }, value);
    }
  }
}

testKafkajs().then(testConfluent);
