package clientconfig

import (
	"strings"
	"testing"

	"cairn/engine/api"
)

func TestClientConfigForMQTT(t *testing.T) {
	t.Parallel()
	all := api.Listeners{Services: []api.ServiceListener{
		{Name: "schema-registry", Protocol: "http", Address: "10.0.0.1:8081"},
		{Name: "mqtt", Protocol: "mqtt", Address: "127.0.0.1:1883"},
		{Name: "mqtt 2", Protocol: "mqtt", Address: "10.0.0.1:1884"},
		{Name: "mqtt 3", Protocol: "mqtt", Address: "[fd00::1]:8883", Login: true, TLS: true, OwnKeys: true},
	}}
	for _, c := range []struct {
		client, user, listener, want string
		needsCA                      bool
	}{
		{"mosquitto", "", "", "mosquitto_pub -h 10.0.0.1 -p 1884 -q 1", false},
		{"mosquitto", "a'b $(c) d", "MQTT", `-h 127.0.0.1 -p 1883 --cafile ca.pem -u 'a'\''b $(c) d' -P "$MQTT_PASSWORD" -v`, true},
		{"mosquitto", "ann", "mqtt 3", "-h 'fd00::1' -p 8883 --cafile ca.pem -u ann -P", false},
		{"paho-mqtt", `a"b`, "", `"auth": {"username": "a\"b", "password": os.environ["MQTT_PASSWORD"]},` + "\n" + `    "tls": {"ca_certs": "ca.pem"},`, true},
		{"mqtt.js", "", "", "  protocol: \"mqtt\",\n  host: \"10.0.0.1\",\n  port: 1884,\n}", false},
		{"mqtt.js", "ann", "", `protocol: "mqtts"`, true},
		{"mqtt.js", "", "mqtt 3", "a user is required", false},
		{"mqtt.js", "", "schema-registry", "the node has mqtt, mqtt 2, mqtt 3", false},
	} {
		got, err := For(all, c.client, c.user, c.listener)
		if err != nil {
			got.Text = err.Error()
		}
		if !strings.Contains(got.Text, c.want) || got.NeedsCA != c.needsCA {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
	if _, err := For(api.Listeners{}, "mosquitto", "", ""); err == nil || !strings.Contains(err.Error(), "--mqtt-listen") {
		t.Errorf("without MQTT: %v", err)
	}
}
