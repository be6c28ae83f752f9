package configs

import (
	"strings"
	"testing"
)

// A witness accepts the data nodes' settings, and names the features that it does not run.
func TestWitnessSettings(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"kafka-listen = ':9092'\n[kafka]\n'num.partitions' = 3":    "",
		"mqtt-listen = ':1883'\nschema-registry-listen = ':8081'":  "mqtt-listen schema-registry-listen",
		"floating-ip = '192.0.2.5'\n[connector.a]\ntype = 'files'": "connector floating-ip",
	} {
		c := Defaults()
		if err := c.read("witness = true\n" + file); err != nil {
			t.Fatal(err)
		}
		err := c.Finish()
		var ignored []string
		for _, u := range c.Ignored {
			ignored = append(ignored, u.Name)
		}
		connectors, _ := c.ConnectorSettings()
		if err != nil || c.ServesKafka() || len(c.MQTTListen)+len(connectors) > 0 || strings.Join(ignored, " ") != want {
			t.Errorf("%q: error %v, Kafka %t, ignored %v, want %q", file, err, c.ServesKafka(), ignored, want)
		}
	}
	c := Defaults()
	c.Witness, c.ZooCfg = true, "zoo.cfg"
	if err := c.Finish(); err == nil {
		t.Error("witness with zoo-cfg is accepted")
	}
}

func TestWitnessOnTheImage(t *testing.T) {
	t.Parallel()
	s, err := ForMachine([]byte("witness = true\nmqtt-listen = ':1883'\n"))
	if err != nil || !strings.Contains(string(s.Node), "witness = true") {
		t.Errorf("the node's settings are %q: %v", s.Node, err)
	}
}
