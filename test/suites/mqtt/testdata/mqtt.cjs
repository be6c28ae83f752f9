// MQTT.js in 3.1.1 and 5 over each transport. Arguments: HOST PORT CA USER PASSWORD.
const assert = require("node:assert/strict");
const { on } = require("node:events");
const { readFileSync } = require("node:fs");
const mqtt = require("mqtt");

const [host, port, ca, username, password] = process.argv.slice(2);

async function check(scheme, protocolVersion) {
  const url = `${scheme}://${host}:${port}/mqtt`;
  const topic = `js-${scheme}-${protocolVersion}`;
  const common = { protocolVersion, username, password, ca: readFileSync(ca), reconnectPeriod: 0 };
  const session = { ...common, clientId: topic, clean: false, properties: { sessionExpiryInterval: 600 } };
  let reader = await mqtt.connectAsync(url, { ...session });
  await reader.subscribeAsync(topic, { qos: 2 });
  await reader.endAsync();

  const will = { topic, payload: "gone", qos: 1 };
  const writer = await mqtt.connectAsync(url, { ...common, will, autoAssignTopicAlias: true });
  const large = "x".repeat(100000);
  await writer.publishAsync(topic, "first", { qos: 1 });
  await writer.publishAsync(topic, large, { qos: 2 });

  reader = mqtt.connect(url, { ...session });
  const messages = on(reader, "message");
  const next = async () => String((await messages.next()).value[1]);
  assert.deepEqual([await next(), await next()], ["first", large]);
  await writer.endAsync(true); // without DISCONNECT
  assert.equal(await next(), "gone");
  await reader.endAsync();
  console.log("ok", topic);
}

for (const scheme of ["mqtt", "mqtts", "ws", "wss"]) {
  for (const version of [4, 5]) check(scheme, version);
}
