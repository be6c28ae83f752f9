package mqttconnect_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net"
	"strconv"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/mqttconnect"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
	"cairn/platform/vfs"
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

// diskOfSize is an empty disk.
type diskOfSize struct {
	vfs.FS
	size uint64
}

func (d diskOfSize) Usage(string) (vfs.Usage, error) {
	return vfs.Usage{Total: d.size, Free: d.size}, nil
}

func firstHeader(r *kgo.Record, key string) string {
	for _, h := range r.Headers {
		if h.Key == key {
			return string(h.Value)
		}
	}
	return ""
}

func TestAMessageAboveTheMemoryIsKeptWholeOrMarkedAsCut(t *testing.T) {
	t.Parallel()
	whole, cut := make([]byte, 5<<20), make([]byte, 7<<20)
	rand.Read(whole)
	url := serve(t, func(c net.Conn, p packets.Packet) bool {
		switch p := p.(type) {
		case *packets.Connect:
			_, _ = c.Write([]byte{0x20, 3, 0, 0, 0})
		case *packets.Subscribe:
			_, _ = c.Write([]byte{0x90, 4, 0, byte(p.PacketID), 0, 1})
			for i, payload := range [][]byte{whole, cut, []byte("next")} {
				m := packets.Publish{Topic: "camera", QoS: 1, PacketID: uint16(i + 1), Payload: payload, Properties: &packets.Properties{ContentType: "image/png"}}
				_, _ = m.WriteTo(c)
			}
		}
		return true
	})
	c, typ := connecttest.Start(t, connecttest.Options{}), mqttconnect.Source(mqttconnect.Builtin{})
	env := tasktest.NewEnv(t, typ, map[string]string{"url": url, "mqtt.topics": "camera", "topic": "images"}, c.Address(1, "kafka"))
	env.Spool = &task.Spool{FS: diskOfSize{vfs.OS(), 32 * 6 << 20}, Dir: t.TempDir()}
	tasktest.Start(t, typ, env)
	connecttest.Eventually(t, "all messages are settled", func() bool { return env.Meters.Inputs.Load() == 3 })

	letters := c.Consume("_dead_letters", 4)
	var joined []byte
	for i, part := range letters[:3] {
		joined = append(joined, part.Value...)
		numbered := firstHeader(part, task.HeaderPart) == fmt.Sprint(i+1, "/3") && firstHeader(part, task.HeaderSHA256) == fmt.Sprintf("%x", sha256.Sum256(whole))
		if !numbered || firstHeader(part, task.HeaderTruncated) != "" || firstHeader(part, "mqtt.content.type") != "image/png" {
			t.Errorf("part %d has the headers %q", i+1, part.Headers)
		}
	}
	if !bytes.Equal(joined, whole) {
		t.Errorf("the parts have %d bytes, which differ from the payload's %d", len(joined), len(whole))
	}
	if size := firstHeader(letters[3], task.HeaderTruncated); size != strconv.Itoa(len(cut)) || tasktest.Incidents(env)["mqtt-message-truncated"].Records != 1 {
		t.Errorf("the cut message has the size %q, and the incidents are %v", size, tasktest.Incidents(env))
	}
	if got := c.Consume("images", 1); string(got[0].Value) != "next" {
		t.Errorf("the topic has %.20q", got[0].Value)
	}
}
