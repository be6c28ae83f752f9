package mqttconnect_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// device is an MQTT 5 client of a node. It sees retain flags, and does not get its own messages.
type device struct {
	*mqttclient.Client
	t *testing.T
}

func dialDevice(t *testing.T, c *connecttest.Cluster, filter string) device {
	t.Helper()
	conn, err := net.Dial("tcp", c.Address(1, "mqtt"))
	if err != nil {
		t.Fatal(err)
	}
	client, err := mqttclient.Connect(t.Context(), conn, mqttclient.Config{
		Version: mqttclient.V5, ClientID: t.Name() + filter, KeepAlive: time.Minute, Bridge: true, PacketBytesMax: 1 << 20, WindowMessages: 100, WindowBytes: 1 << 20,
	})
	if err == nil {
		t.Cleanup(client.Close)
		_, err = client.Subscribe(t.Context(), filter, 1, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return device{client, t}
}

// publish sends messages of the form TOPIC=PAYLOAD, which are retained if they end in "!".
func (d device) publish(messages ...string) {
	d.t.Helper()
	for _, text := range messages {
		text, retain := strings.CutSuffix(text, "!")
		name, payload, _ := strings.Cut(text, "=")
		d.send(&mqttclient.Message{Topic: name, Payload: []byte(payload), QoS: 1, Retain: retain})
	}
}

func (d device) send(m *mqttclient.Message) {
	d.t.Helper()
	receipt, err := d.Publish(d.t.Context(), m)
	if err == nil {
		err = receipt(d.t.Context())
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d device) next() *mqttclient.Delivery {
	d.t.Helper()
	select {
	case m := <-d.Deliveries():
		d.Ack(m)
		return m
	case <-time.After(connecttest.Timeout):
		d.t.Fatal("no message has arrived")
		return nil
	}
}

func (d device) expect(messages ...string) {
	d.t.Helper()
	for _, want := range messages {
		m := d.next()
		if got := fmt.Sprintf("%s=%s%s", m.Topic, m.Payload, map[bool]string{true: "!"}[m.Retain]); got != want {
			d.t.Fatalf("got %s, want %s", got, want)
		}
	}
}

func setTarget(t *testing.T, c *connecttest.Cluster, name string, target connect.State) {
	t.Helper()
	if err := c.Runtime(1).SetTarget(t.Context(), name, target); err != nil {
		t.Fatal(err)
	}
	c.Await(1, name, connecttest.In(target))
}

func awaitConnected(c *connecttest.Cluster, name string) connect.Status {
	return c.Await(1, name, func(s connect.Status) bool {
		return len(s.Tasks) == 1 && strings.HasPrefix(s.Tasks[0].Summary, "connected")
	})
}

// only311 forwards connections to a broker, but refuses MQTT 5 and Mosquitto's bridge flag.
func only311(t *testing.T, broker string) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	forward := func(c net.Conn) {
		defer c.Close()
		const atVersion = 8 // in a CONNECT below 128 bytes
		in := bufio.NewReader(c)
		switch head, _ := in.Peek(atVersion + 1); {
		case len(head) > atVersion && head[atVersion] == 5:
			_, _ = c.Write([]byte{0x20, 2, 0, 1})
		case len(head) > atVersion && head[atVersion] == 4:
			if out, err := net.Dial("tcp", broker); err == nil {
				go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
				_, _ = io.Copy(c, out)
			}
		}
	}
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			go forward(c)
		}
	}()
	return listener.Addr().String()
}

func TestBridgeCarriesEachMessageOnce(t *testing.T) {
	t.Parallel()
	site, cloud := startWithServer(t), startWithServer(t)
	address := cloud.Address(1, "mqtt")
	for name, c := range map[string]struct{ address, version, retained string }{
		"v5": {address, "auto", "!"}, "flag": {address, "3.1.1", "!"}, "plain": {only311(t, address), "auto", ""},
	} {
		t.Run(name, func(t *testing.T) {
			local, remote := dialDevice(t, site, name+"/#"), dialDevice(t, cloud, "far/"+name+"/#")
			l, r := name+"/", "far/"+name+"/"
			local.publish(l + "mode=local!")
			remote.publish(r+"mode=remote!", r+"limit=7!")
			site.Create(name, "mqtt-bridge", map[string]string{
				"url": "mqtt://" + c.address, "mqtt.version": c.version, "mqtt.match.echoes": fmt.Sprint(name == "plain"),
				"mqtt.topics": fmt.Sprintf("# both 1 %s %s", l, r), "mqtt.state.topic": "state/" + name,
			})
			remote.expect(r + "mode=local!")
			local.expect(l + "limit=7!")
			awaitConnected(site, name)
			states := []device{dialDevice(t, site, "state/"+name), dialDevice(t, cloud, "state/"+name)}
			for _, d := range states {
				for string(d.next().Payload) != "1" {
				}
			}

			local.publish(l+"lamp=toggle", l+"lamp=toggle", l+"mode=!")
			remote.expect(r+"lamp=toggle", r+"lamp=toggle", r+"mode=!")
			remote.publish(r+"lamp=toggle", r+"limit=8!")
			local.expect(l+"lamp=toggle", l+"limit=8"+c.retained)

			setTarget(t, site, name, connect.Paused)
			for _, d := range states {
				d.expect("state/" + name + "=0!")
			}
			local.publish(l+"queued=1", l+"queued=2")
			remote.publish(r + "queued=3")
			setTarget(t, site, name, connect.Running)
			remote.expect(r+"queued=1", r+"queued=2")
			local.expect(l + "queued=3")
			remote.publish(r + "end=")
			local.expect(l + "end=")
			if findings := awaitConnected(site, name).Tasks[0].Findings; len(findings) > 0 {
				t.Errorf("the findings are %+v", findings)
			}
		})
	}
}

func TestBridgeLeavesEqualRetainedStatesAfterAnOutage(t *testing.T) {
	t.Parallel()
	site, cloud := startWithServer(t), startWithServer(t)
	local, remote := dialDevice(t, site, "#"), dialDevice(t, cloud, "#")
	site.Create("up", "mqtt-bridge", map[string]string{"url": "mqtt://" + cloud.Address(1, "mqtt"), "mqtt.topics": "# both 1"})
	awaitConnected(site, "up")
	setTarget(t, site, "up", connect.Paused)
	local.publish("a=local!", "b=local!", "c=!", "d=local!")
	remote.publish("a=remote!", "b=!", "c=remote!")
	setTarget(t, site, "up", connect.Running)
	local.expect("a=remote!", "b=!", "c=remote!")
	remote.expect("a=local", "b=local", "c=", "d=local!")
	for _, c := range []*connecttest.Cluster{site, cloud} {
		dialDevice(t, c, "+").expect("a=remote!", "c=remote!", "d=local!")
	}
}

// MQTT 3.1.1 cannot tell an echo from another client's equal message, so the owner must choose.
func TestBridgeRefusesTwoWayTopicsWithABrokerThatEchoes(t *testing.T) {
	t.Parallel()
	site, cloud := startWithServer(t), startWithServer(t)
	url := "mqtt://" + only311(t, cloud.Address(1, "mqtt"))
	for name, flag := range map[string]string{"refused-flag": "true", "no-flag": "false"} {
		site.Create(name, "mqtt-bridge", map[string]string{"url": url, "mqtt.topics": "lamps/# both 1", "mqtt.try.private": flag})
		site.Await(1, name, func(s connect.Status) bool {
			return len(s.Tasks) == 1 && strings.Contains(fmt.Sprint(s.Tasks[0].Findings), "mqtt.match.echoes=true")
		})
	}
	site.Create("separate", "mqtt-bridge", map[string]string{"url": url, "mqtt.topics": "state/# out 1, commands/# in 1"})
	awaitConnected(site, "separate")
}

func TestBridgeKeepsPropertiesAndPassesBadMessages(t *testing.T) {
	t.Parallel()
	got := make(chan *packets.Publish, 10)
	url := serve(t, func(c net.Conn, p packets.Packet) bool {
		switch p := p.(type) {
		case *packets.Connect:
			_, _ = c.Write([]byte{0x20, 5, 0, 0, 2, 0x25, 0}) // it has no retained messages
		case *packets.Publish:
			code := byte(0x90)
			if p.Topic != "invalid" {
				got <- p
				code = 0
			}
			_, _ = c.Write([]byte{0x40, 3, 0, byte(p.PacketID), code})
		}
		return true
	})
	site := startWithServer(t)
	site.Create("up", "mqtt-bridge", map[string]string{"url": url, "mqtt.topics": `# out 1 up/ ""`, "max.in.flight": "1"})
	awaitConnected(site, "up")
	local := dialDevice(t, site, "none")
	local.publish("up/invalid=", "up/$CONTROL/users=")
	unit := mqttclient.Property{Name: "unit", Value: "bar"}
	local.send(&mqttclient.Message{Topic: "up/good", QoS: 1, Retain: true, Expiry: 600, UTF8: true, ResponseTopic: "r", Properties: []mqttclient.Property{unit}})
	dead := site.Consume("_dead_letters", 2)
	site.Await(1, "up", func(s connect.Status) bool {
		return s.Tasks[0].Counters.Inputs == 3 && s.Tasks[0].Counters.Delivered == 1
	})
	p := <-got
	if text := fmt.Sprintf("%s %s %s %v %s", dead[0].Key, dead[1].Key, p.Topic, p.Retain, p.Properties.ResponseTopic); text != "up/invalid up/$CONTROL/users good false r" {
		t.Errorf("got %s", text)
	}
	if x := p.Properties; *x.MessageExpiry > 600 || *x.PayloadFormat != 1 || !slices.Contains(x.User, packets.User{Key: unit.Name, Value: unit.Value}) {
		t.Errorf("the properties are %v", x)
	}
}

func TestBridgeReportsAQueueThatIsDeletedInAnOutage(t *testing.T) {
	t.Parallel()
	site := startWithServer(t)
	types := site.Runtime(1).Types()
	bridge := types[slices.IndexFunc(types, func(typ *task.Type) bool { return typ.Name == "mqtt-bridge" })]
	refusing := serve(t, func(c net.Conn, _ packets.Packet) bool { _ = c.Close(); return false })
	env := tasktest.NewEnv(t, bridge, map[string]string{"url": refusing, "mqtt.topics": "up out 1"})
	stop, done := tasktest.Start(t, bridge, env)
	local := dialDevice(t, site, "none")
	site.Await(1, "mqtt", func(connect.Status) bool {
		local.publish("up=")
		return env.Meters.BacklogRecords.Load() > 0
	})
	// The node does not know this bridge, so a change of its connectors deletes the queue.
	setTarget(t, site, "mqtt", connect.Paused)
	select {
	case <-done:
	case <-time.After(connecttest.Timeout):
	}
	if err, lost := stop(), tasktest.Incidents(env)["mqtt-subscription-reset"]; err == nil || lost.Records == 0 {
		t.Errorf("the error is %v, and the incident %+v", err, lost)
	}
}

func TestRelayingPairsDoNotReturnAMessage(t *testing.T) {
	t.Parallel()
	site, cloud := startWithServer(t), startWithServer(t)
	url := "mqtt://" + cloud.Address(1, "mqtt")
	site.Create("down-in", "mqtt-source", map[string]string{"url": url, "mqtt.topics": "lamp", "topic": "down"})
	awaitConnected(site, "down-in")
	site.Create("up-out", "mqtt-sink", map[string]string{"url": url, "topics": "mqtt", "mqtt.topic": "{key}", "relay": "true"})
	site.Create("down-out", "mqtt-sink", map[string]string{"topics": "down", "mqtt.topic": "{key}", "relay": "true"})
	local, remote := dialDevice(t, site, "lamp"), dialDevice(t, cloud, "lamp")
	local.publish("lamp=near")
	remote.expect("lamp=near")
	remote.publish("lamp=far")
	local.expect("lamp=far")
	local.publish("lamp=end")
	remote.expect("lamp=end")
}

func TestRecordingKeepsTheOrderOfLoggedAndTakenMessages(t *testing.T) {
	t.Parallel()
	c := startWithServer(t)
	d, payload := dialDevice(t, c, "none"), []byte(strings.Repeat("x", 2000))
	const count = 9
	for i := range count {
		d.send(&mqttclient.Message{Topic: fmt.Sprint(i), Payload: payload, QoS: map[int]byte{4: 1}[i]})
		if i%3 == 2 {
			c.Consume("mqtt", i+1)
		}
		if i == 6 {
			setTarget(t, c, "mqtt", connect.Paused)
			setTarget(t, c, "mqtt", connect.Running)
		}
	}
	const gzip = 1
	all := c.Consume("mqtt", count)
	for i, r := range all {
		if string(r.Key) != fmt.Sprint(i) || all[0].Attrs.CompressionType() != gzip {
			t.Fatalf("record %d has the key %s, and the first has the codec %d", i, r.Key, all[0].Attrs.CompressionType())
		}
	}
}
