// Prints what a dashboard gets from a broker. Arguments: HOST PORT.
const mqtt = require("mqtt");

const [host, port] = process.argv.slice(2);

async function main() {
  const login = { protocolVersion: 5, username: "panel", password: "panel", reconnectPeriod: 0 };
  const client = await mqtt.connectAsync(`mqtt://${host}:${port}`, login);
  const lines = [];
  const ended = new Promise((resolve) => {
    client.on("message", (topic, payload, { retain, properties }) => {
      lines.push(`${topic} ${payload.toString("hex")} ${retain} ${JSON.stringify(properties ?? {})}`);
      if (topic === "end/panel") resolve();
    });
  });
  await client.subscribeAsync(["#", "$SYS/#"]);
  const denied = await client.publishAsync("plant/dev0/t", "forged", { qos: 1 }).catch((error) => error.code);
  await client.publishAsync("plant/dev0/t", "forged");
  await client.publishAsync("end/panel", "end");
  await ended;
  await client.endAsync();
  console.log([`a denied message gets ${denied}`, ...lines.sort()].join("\n"));
}

main();
