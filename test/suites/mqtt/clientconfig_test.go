//go:build mqtt

package mqtt

import (
	"testing"

	"cairn/test/harness"
)

// Real clients publish with what `cairn client-config` prints, and nothing else.
func TestClientConfig(t *testing.T) {
	c := startCluster(t, harness.Config{})
	c.Secure()
	c.CreateUser("device")
	c.CLI("acl", "allow", "device", "all", "--mqtt", "test/#")
	c.File("ca.pem", c.CA)
	for _, client := range []struct{ name, file, command string }{
		{"mosquitto", "settings.sh", "grep -v mosquitto_sub settings.sh | sh -e"},
		{"paho-mqtt", "settings.py", python + ` -c 'from settings import settings; from paho.mqtt import publish; publish.single("test/hello", "hello", qos=1, **settings)'`},
		{"mqtt.js", "settings.cjs", `node -e 'require("mqtt").connectAsync(require("./settings.cjs")).then(async (c) => { await c.publishAsync("test/hello", "hello", { qos: 1 }); c.end() })'`},
	} {
		c.File(client.file, c.CLI("client-config", "--user", "device", "--for", client.name))
		harness.Output(t, "", "env", "-C", c.Dir, "MQTT_PASSWORD="+harness.Password, "NODE_PATH="+nodeModules, "sh", "-c", client.command)
	}
	awaitOutput(t, c.Any(), "hello\nhello\nhello", "consume", "mqtt", "--to-end")
}
