package configs

import (
	"cairn/engine/auth/policy"
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestMQTTSettings(t *testing.T) {
	t.Parallel()
	const on, unattended = "mqtt-listen = ':1883'\n", "lan = true\nsecret-file = 's'\n"
	for file, want := range map[string]string{
		"lan = true": "[] false 1m0s",
		"mqtt-listen = ['mqtt://127.0.0.1', ':8883, [::1]:80']": "[127.0.0.1:1883 :8883 [::1]:80] false",
		on + unattended: "[:1883] true",
		on + unattended + "mqtt-login = 'optional'":              "[:1883] false",
		on + "mqtt-login = 'required'\nmqtt-keepalive-max = '0'": "[:1883] true 0s",
		on + "mqtt-origins = 'https://Panel.example:3000/'":      "[panel.example]",
		on + "mqtt-key = 'server.key'":                           "mqtt-key is set without mqtt-certificate",
		on + "mqtt-origins = 'file, null'":                       "[file null]",
		"mqtt-login = 'required'":                                "mqtt-login MQTT is not served",
		"mqtt-listen = '1883'":                                   "such as :1883",
		"mqtt-listen = ':1883,127.0.0.1:1883'":                   "twice",
		"mqtt-listen = 'mqtts://:8883'":                          "unsupported scheme",
		on + "roles = 'zookeeper'":                               "mqtt-listen requires Kafka",
		on + "mqtt-login = 'yes'":                                "want required or optional",
		on + "mqtt-keepalive-max = '19h'":                        "up to 65535s",
		"floating-ip = '192.0.2.5/24'":                           "without a prefix length",
		"floating-ip = '2001:db8::1'":                            "IPv4",
	} {
		c := Defaults()
		err := cmp.Or(c.read(file), c.Finish())
		keepAlive, _ := c.MQTTKeepAlive()
		got := fmt.Sprint(c.MQTTListen, c.LocalLogin(policy.MQTT), keepAlive, c.MQTTOrigins, c.Ignored)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %q, want %q", file, got, want)
		}
	}
}
