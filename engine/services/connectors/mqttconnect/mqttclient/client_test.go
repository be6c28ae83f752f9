package mqttclient

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"cairn/platform/vfs"
)

func testConfig(v Version) Config {
	return Config{Version: v, ClientID: "c", KeepAlive: time.Hour, SessionExpiry: time.Hour, PacketBytesMax: 1000, WindowMessages: 8, WindowBytes: 1 << 20}
}

func frame(first byte, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

func connack(v Version) []byte {
	if v == V5 {
		return frame(0x20, []byte{0, 0, 0})
	}
	return frame(0x20, []byte{0, 0})
}

// publishFrame returns a message with QoS 1. Version 3.1.1 ignores the properties.
func publishFrame(v Version, id uint16, topic string, properties, payload []byte) []byte {
	head := binary.BigEndian.AppendUint16(append(binary.BigEndian.AppendUint16(nil, uint16(len(topic))), topic...), id)
	if v == V5 {
		head = append(append(head, byte(len(properties))), properties...)
	}
	return frame(0x32, head, payload)
}

// connectTo connects to a broker that sends the given bytes. The channel has the packet identifiers
// of the client's acknowledgements.
func connectTo(t *testing.T, cfg Config, script []byte) (*Client, <-chan uint16, error) {
	near, far := net.Pipe()
	acks := make(chan uint16, 100)
	go func() { _, _ = far.Write(script) }()
	go func() {
		for head := make([]byte, 2); ; { // the client's packets in these tests are short
			if _, err := io.ReadFull(far, head); err != nil {
				return
			}
			body := make([]byte, head[1])
			if _, err := io.ReadFull(far, body); err == nil && head[0] == 0x40 {
				acks <- binary.BigEndian.Uint16(body)
			}
		}
	}()
	c, err := Connect(t.Context(), near, cfg)
	if err == nil {
		t.Cleanup(c.Close)
	}
	return c, acks, err
}

func eachVersion(t *testing.T, f func(*testing.T, Version)) {
	for name, v := range map[string]Version{"3.1.1": V311, "5": V5} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, v) }) })
	}
}

func TestFaultyMessagesAreDeliveredAndAcknowledged(t *testing.T) {
	eachVersion(t, func(t *testing.T, v Version) {
		large := bytes.Repeat([]byte("x"), 200_000)
		c, acks, err := connectTo(t, testConfig(v), slices.Concat(connack(v),
			publishFrame(v, 1, "big", []byte{1, 1}, large),
			publishFrame(v, 2, "caf\xe9", nil, []byte("latin")),
			publishFrame(v, 3, "odd", []byte{0x7f, 1}, []byte("properties")),
			publishFrame(v, 4, "fine", nil, []byte{0xff, 0})))
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []struct {
			topic, payloadEnd string
			fault             bool
		}{{"big", string(large[:excerptBytes]), true}, {"caf\xe9", "latin", true}, {"odd", "properties", v == V5}, {"fine", "\xff\x00", false}} {
			d := <-c.Deliveries()
			if d.Topic != want.topic || !bytes.HasSuffix(d.Payload, []byte(want.payloadEnd)) || len(d.Payload) > excerptBytes || (d.Fault != nil) != want.fault {
				t.Fatalf("message %d: topic %q, payload %.20q of %d bytes, fault %v", i, d.Topic, d.Payload, len(d.Payload), d.Fault)
			}
			if synctest.Wait(); len(acks) > 0 {
				t.Fatalf("message %d was acknowledged before Ack", i)
			}
			if c.Ack(d); <-acks != uint16(i+1) {
				t.Fatalf("the wrong message was acknowledged for message %d", i)
			}
		}
	})
}

func TestOnlyAMessageThatTheBrokerKeepsWaitsForASpool(t *testing.T) {
	cfg, errFull, payload := testConfig(V311), errors.New("full"), make([]byte, 100_000)
	cfg.Spool = func(int) (vfs.File, error) { return nil, errFull }
	in := newInlet(t.Context(), bytes.NewReader(slices.Concat(connack(V311),
		frame(0x30, []byte{0, 1, 't'}, payload), publishFrame(V311, 1, "t", nil, payload))), &cfg)
	in.window.bytesMax = math.MaxInt // nothing is acknowledged
	if _, err := io.ReadAll(in); !errors.Is(err, errFull) || len(in.admitted) != 1 {
		t.Fatalf("%d messages were admitted before %v", len(in.admitted), err)
	}
	if o := in.complete(Message{}).Oversized; o.Size != len(payload) || o.Content != nil {
		t.Errorf("the message with QoS 0 became %+v", o)
	}
}

func TestTheWindowStopsReading(t *testing.T) {
	eachVersion(t, func(t *testing.T, v Version) {
		script, cfg := connack(v), testConfig(v)
		for id := range uint16(20) {
			script = append(script, publishFrame(v, id+1, "t", nil, make([]byte, 900))...)
		}
		cfg.WindowBytes = 3000
		c, _, err := connectTo(t, cfg, script)
		if err != nil {
			t.Fatal(err)
		}
		for range 5 {
			if synctest.Wait(); len(c.Deliveries()) != 3 {
				t.Fatalf("%d messages are held, want 3", len(c.Deliveries()))
			}
			c.Ack(<-c.Deliveries())
		}
	})
}

func TestHandshakeErrorsNameTheCause(t *testing.T) {
	eachVersion(t, func(t *testing.T, v Version) {
		for script, want := range map[string]error{"HTTP/1.1 400 Bad Request\r\n": errNotMQTT, "\x20\x02\x00\x01": ErrVersion} {
			if _, _, err := connectTo(t, testConfig(v), []byte(script)); !errors.Is(err, want) {
				t.Errorf("after %q: %v, want %v", script, err, want)
			}
		}
		if _, _, err := connectTo(t, testConfig(v), nil); err == nil {
			t.Error("connected to a silent server")
		}
	})
}

// The inlet passes every valid message on unchanged, and in any case keeps the stream's framing.
func TestInletKeepsFraming(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := testConfig(rapid.SampledFrom([]Version{V311, V5}).Draw(t, "version"))
		sizes := rapid.SliceOfN(rapid.IntRange(0, 2000), 1, cfg.WindowMessages).Draw(t, "sizes")
		in := newInlet(context.Background(), nil, &cfg)
		sent, want := connack(cfg.Version), connack(cfg.Version)
		for i, size := range sizes {
			packet := publishFrame(cfg.Version, uint16(i+1), "a/b", nil, make([]byte, size))
			sent = append(sent, packet...)
			if length, _ := binary.Uvarint(packet[1:]); int(length) > cfg.PacketBytesMax {
				packet = publishFrame(cfg.Version, uint16(i+1), "-", nil, nil)
			}
			want = append(want, packet...)
		}
		in.from.Reset(bytes.NewReader(sent))
		in.window.bytesMax = math.MaxInt // nothing is acknowledged
		if got, err := io.ReadAll(in); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes, want %d (error: %v)", len(got), len(want), err)
		}
	})
}

func FuzzInlet(f *testing.F) {
	f.Add(publishFrame(V5, 1, "a", []byte{0x26, 0, 1, 'k', 0, 1, 'v'}, []byte("x")), true)
	f.Add(publishFrame(V311, 1, "\xff", nil, make([]byte, 2000)), false)
	f.Add([]byte{0x30, 0xff, 0xff, 0xff, 0x7f}, true)
	f.Fuzz(func(t *testing.T, stream []byte, five bool) {
		cfg := testConfig(V311)
		if five {
			cfg.Version = V5
		}
		in := newInlet(t.Context(), bytes.NewReader(append(connack(cfg.Version), stream...)), &cfg)
		for {
			packet, err := in.next()
			if err != nil {
				return
			}
			if length, n := binary.Uvarint(packet[1:]); int(length) != len(packet)-1-n || length > controlBytesMax {
				t.Fatalf("a packet of %d bytes claims %d", len(packet), length)
			}
			if packet[0]>>4 == 3 {
				in.window.release(in.complete(Message{}).cost)
			}
		}
	})
}

func TestTopicsAndFilters(t *testing.T) {
	for name, want := range map[string][2]bool{ // as a topic, as a filter
		"a/b": {true, true}, "/": {true, true}, "ü ß": {true, true}, "#": {false, true}, "a/+/c/#": {false, true}, "$share/g/a/#": {false, true},
		"": {}, "a/#/b": {}, "a+": {}, "a/b#": {}, "a\x00": {}, "a\n": {}, "\xff": {}, "\uFFFF": {}, "\u0085": {},
	} {
		if got := [2]bool{CheckTopic(name) == nil, CheckFilter(name) == nil}; got != want {
			t.Errorf("%q: %v, want %v", name, got, want)
		}
	}
}

func TestSubscriptionIdentifiers(t *testing.T) {
	for want, properties := range map[int][]byte{0: {2, 1, 1}, 7: {4, 11, 7, 1, 1}, SeveralSubscriptions: {4, 11, 7, 11, 8}} {
		if got, err := readProperties(properties); got != want || err != nil {
			t.Errorf("%v gives %d, %v", properties, got, err)
		}
	}
}
