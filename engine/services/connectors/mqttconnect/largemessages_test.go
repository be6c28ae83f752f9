package mqttconnect_test

import (
	"crypto/rand"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

func TestALargeMessageIsRecordedUnlessAUserHasSetTheLimit(t *testing.T) {
	t.Parallel()
	c := connecttest.Start(t, connecttest.Options{Configure: func(_ int, cfg *node.Config, _ *node.Deps) {
		cfg.MQTT.Listen, cfg.Limits = []string{"127.0.0.1:0"}, limits.Derive(1<<30)
	}})
	c.Await(1, "mqtt", connecttest.In(connect.Running))
	payload := make([]byte, 1_500_000)
	rand.Read(payload)
	camera := dialDevice(t, c, "commands")
	publish := func() { camera.send(&mqttclient.Message{Topic: "camera", Payload: payload, QoS: 1}) }
	publish()
	if got := c.Consume("mqtt", 1); len(got[0].Value) != len(payload) {
		t.Errorf("the record has %d bytes", len(got[0].Value))
	}

	limit := map[string]*string{"max.message.bytes": new("1000000")}
	if err := kafkaadmin.AlterSettings(t.Context(), c.Kafka(1), kmsg.ConfigResourceTypeTopic, "mqtt", limit, false); err != nil {
		t.Fatal(err)
	}
	publish()
	if dead := c.Consume("_dead_letters", 1); string(dead[0].Key) != "camera" {
		t.Errorf("the dead letter has the key %q", dead[0].Key)
	}
}
