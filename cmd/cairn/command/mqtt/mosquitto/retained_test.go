package mosquitto

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/engine/api"
)

// oldBroker speaks only MQTT 3.1.1, and drops messages as Mosquitto does. The suite mqtt has the real one.
type oldBroker struct {
	retained map[string]string
	// listMax is how many messages one SUBSCRIBE gets at QoS 0, and queueMax at QoS 2.
	listMax, queueMax int
}

func (b *oldBroker) serve(c net.Conn) {
	defer c.Close()
	in := bufio.NewReader(c)
	if head, _ := in.Peek(9); len(head) < 9 || head[8] != 4 {
		c.Write([]byte{0x20, 2, 0, 1})
		io.Copy(io.Discard, in)
		return
	}
	for {
		var out bytes.Buffer
		switch p, _ := packets.ReadPacket(in); p := p.(type) {
		case nil:
			return
		case *packets.ConnectPacket:
			out.Write([]byte{0x20, 2, 0, 0})
		case *packets.UnsubscribePacket:
			out.Write([]byte{0xb0, 2, byte(p.MessageID >> 8), byte(p.MessageID)})
		case *packets.SubscribePacket:
			b.publish(&out, p)
		}
		c.Write(out.Bytes())
	}
}

func (b *oldBroker) publish(out io.Writer, p *packets.SubscribePacket) {
	qos, left := min(p.Qoss[0], 1), b.listMax
	if qos > 0 {
		left = b.queueMax
	}
	topics := slices.Sorted(maps.Keys(b.retained))
	for _, filter := range p.Topics {
		for _, topic := range topics {
			matches := filter == topic || (filter == "#" && topic[0] != '$') || (filter == "$SYS/#" && topic[0] == '$')
			if matches && left > 0 {
				header := packets.FixedHeader{MessageType: packets.Publish, Qos: qos, Retain: true}
				(&packets.PublishPacket{FixedHeader: header, TopicName: topic, MessageID: 1, Payload: []byte(b.retained[topic])}).Write(out)
				left--
			}
		}
	}
}

func (b *oldBroker) copyWith(t *testing.T, acl string) *Copy {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go b.serve(c)
		}
	}()
	setup := files{"mosquitto.conf": "listener 0 " + socket + "\nacl_file acl\nsys_interval 600", "acl": acl}.read(t, 0)
	copied, err := setup.Retained(t.Context(), Login{Address: setup.Address()}, 100, nil)
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

func TestACopyIsProvenOrSaysWhatIsMissing(t *testing.T) {
	for name, c := range map[string]struct {
		acl      string
		listMax  int
		more     map[string]string
		gap      string
		messages int
	}{
		"beyond the queue":     {"topic read #", 100, nil, "", 30},
		"Mosquitto's count":    {"topic read a/#", 100, map[string]string{countTopic: "31"}, "", 30},
		"a cut list":           {"topic read #", 20, nil, "keeps dropping", 20},
		"a login with a limit": {"topic read #\ntopic deny b", 100, nil, "may not read every topic", 30},
		"a higher count":       {"topic read #", 100, map[string]string{countTopic: "33"}, "counts 2 more", 30},
		"a large message":      {"topic read #", 100, map[string]string{"large": strings.Repeat("x", 200)}, `"large" has 207 bytes`, 30},
	} {
		b := &oldBroker{retained: map[string]string{}, listMax: c.listMax, queueMax: 3}
		for i := range 30 {
			b.retained[fmt.Sprint("a/", i)] = fmt.Sprint("\xff", i)
		}
		maps.Copy(b.retained, c.more)
		copied := b.copyWith(t, c.acl)
		if (copied.Proof != "") != (c.gap == "") || !strings.Contains(fmt.Sprint(copied.Gaps), c.gap) || len(copied.Messages) != c.messages {
			t.Errorf("%s: %d messages, the proof %q and the gaps %q", name, len(copied.Messages), copied.Proof, copied.Gaps)
		}
		for _, m := range copied.Messages {
			if payload, _ := m.Payload.Decode(); string(payload) != b.retained[m.Topic] || m.QoS != 1 {
				t.Fatalf("%s: got %+v", name, m)
			}
		}
	}
}

func TestExpiredMessagesExplainAHigherCount(t *testing.T) {
	for vanished, proven := range []bool{false, false, true} {
		proof, _, _ := new(Setup).prove(listing{sizes: map[string]int{"a": 1}, whole: true, count: 3, vanished: vanished}, "")
		if (proof != "") != proven {
			t.Errorf("with %d expired messages, the proof is %q", vanished, proof)
		}
	}
}

func TestCompareKeepsWhatClientsHavePublished(t *testing.T) {
	message := func(topic, text string, expiry api.Int64, imported bool) api.MQTTImportMessage {
		return api.MQTTImportMessage{Topic: topic, Payload: api.Bytes{Text: &text}, ExpirySeconds: expiry, Imported: imported}
	}
	c, stored := &Copy{Proof: "yes"}, Stored{}
	for topic, expiry := range map[string]api.Int64{"new": 100, "same": 0, "changed": 0, "published": 0, "expired": 5, "renewed": 1000} {
		c.Messages = append(c.Messages, message(topic, "1", expiry, false))
	}
	for _, m := range []api.MQTTImportMessage{
		message("same", "1", 0, true), message("changed", "0", 0, true), message("published", "2", 0, false),
		message("renewed", "1", 20, true), message("deleted", "1", 0, true), message("own", "1", 0, false),
	} {
		stored.Add(m)
	}
	d := c.Compare(stored, c.Taken.Add(9*time.Second))
	var missing []string
	for _, m := range d.Missing {
		missing = append(missing, fmt.Sprint(m.Topic, m.ExpirySeconds))
	}
	slices.Sort(missing)
	if got := fmt.Sprint(missing, d.Equal, d.Kept, d.Stale); got != "[changed0 new90 renewed990] 1 [published] [deleted]" {
		t.Errorf("the difference is %s", got)
	}
	if c.Proof = ""; c.Compare(stored, c.Taken).Stale != nil {
		t.Error("an incomplete copy makes messages stale")
	}
}

// mute is a connection that discards what is written.
type mute struct{ net.Conn }

func (mute) Write(b []byte) (int, error)      { return len(b), nil }
func (mute) SetReadDeadline(time.Time) error  { return nil }
func (mute) SetWriteDeadline(time.Time) error { return nil }

func FuzzPackets(f *testing.F) {
	f.Add([]byte("\x33\x0c\x00\x01a\x00\x01\x05\x02\x00\x00\x00\x09x\x62\x02\x00\x01\x90\x03\x00\x01\x02\xb0\x02\x00\x02"), true)
	f.Add([]byte("\x31\x04\x00\x01ax"), false)
	f.Fuzz(func(t *testing.T, stream []byte, v5 bool) {
		c := &conn{Conn: mute{}, in: bufio.NewReader(bytes.NewReader(stream)), v5: v5}
		c.exchange([]string{"a"}, 2, func(_ string, size int) bool { return size < 1000 }, func(m api.MQTTImportMessage) {
			if _, err := m.Payload.Decode(); err != nil || m.QoS > 2 {
				t.Errorf("got %+v", m)
			}
		})
	})
}
