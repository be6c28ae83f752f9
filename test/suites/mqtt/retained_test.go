//go:build mqtt

package mqtt

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os/user"
	"strings"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"cairn/test/harness"
)

// Each seed has its own devices and topics. All seeds share the restarts.
const retainedSeeds, retainedDevices, stepsPerRestart = 20, 4, 12

// Both servers get the same connects, wills, retained messages and restarts. The manual has the one
// difference that these can show: after a crash, only cairn publishes the wills of devices that are gone.
func TestRetainedStateEqualsMosquittos(t *testing.T) {
	c := startCluster(t, harness.Config{})
	me, err := user.Current()
	harness.Must(t, err)
	address := harness.Address(t)
	_, port, _ := net.SplitHostPort(address)
	config := harness.File(t, "mosquitto.conf", fmt.Sprintf("listener %s 127.0.0.1\nallow_anonymous true\nuser %s\npersistence true\n"+
		"persistence_location %s/\nautosave_on_changes true\nautosave_interval 1\n", port, me.Username, t.TempDir()))
	mosquitto := harness.Spawn(t, "mosquitto", "-c", config)
	s := &twins{t: t, addresses: [2]string{c.addresses[0], address}, onlyCairn: map[string]string{}}
	var devices []*twin
	for i := range retainedSeeds * retainedDevices {
		devices = append(devices, &twin{twins: s, topic: fmt.Sprintf("seed-%d/%d", i/retainedDevices, i%retainedDevices)})
	}
	last := &twin{twins: s, topic: "last"}
	for round, crash := range []bool{true, false, true, true, false, true} {
		for seed := range retainedSeeds {
			random := rand.New(rand.NewPCG(uint64(seed), uint64(round)))
			for range stepsPerRestart {
				devices[seed*retainedDevices+random.IntN(retainedDevices)].step(random)
			}
		}
		last.connect(false, true)
		last.announce() // at QoS 1, so all earlier messages are stored too
		if crash {
			c.Kill()
			mosquitto.Kill()
		} else {
			c.Stop()
			harness.Must(t, mosquitto.Stop(mosquitto.PID(), harness.Timeout))
		}
		for _, d := range append(devices, last) {
			d.noteRestart(crash)
		}
		c.Start()
		mosquitto = harness.Spawn(t, "mosquitto", "-c", config)
	}
	for i, d := range devices {
		if d.orphaned && i%2 == 0 {
			d.connect(i%4 == 0, true)
		}
	}

	want := s.retained(address)
	t.Logf("Mosquitto has %d retained messages, and has lost %d wills", len(want), len(s.onlyCairn))
	maps.Copy(want, s.onlyCairn)
	// All waiting wills are due together, so an outdated one cannot follow that of the last device.
	harness.Until(t, "the wills", func() bool { return s.retained(c.addresses[0])[last.topic] == want[last.topic] })
	got := s.retained(c.addresses[0])
	for _, d := range devices {
		if got[d.topic] != want[d.topic] {
			t.Errorf("%s is %q, want %q, after %s", d.topic, got[d.topic], want[d.topic], strings.Join(d.story, ", "))
		}
	}
}

// twins are cairn and Mosquitto.
type twins struct {
	t         *testing.T
	addresses [2]string
	serial    int
	// onlyCairn has the wills that Mosquitto has lost in a crash, and that nothing has outdated.
	onlyCairn map[string]string
}

func (s *twins) unique(prefix string) string {
	s.serial++
	return fmt.Sprint(prefix, "-", s.serial)
}

// retained reads until a message of its own arrives.
func (s *twins) retained(address string) map[string]string {
	c, all := connect(s.t, address, login{}), map[string]string{}
	defer c.Close()
	harness.Must(s.t, c.subscribe("#", 0))
	c.writePublish("end", "", 0, 0, false)
	for {
		p, err := expect[*packets.PublishPacket](c)
		harness.Must(s.t, err)
		if p.TopicName == "end" {
			return all
		}
		if p.Retain {
			all[p.TopicName] = string(p.Payload)
		}
	}
}

// twin is a device that is connected to both servers, or to neither.
type twin struct {
	*twins
	topic string
	login login
	conns []*conn
	// orphaned means that the device was connected at a restart, and its topic has had no message since.
	orphaned bool
	story    []string
}

func (d *twin) step(random *rand.Rand) {
	switch n := random.IntN(10); {
	case n < 3 || (n < 8 && d.conns == nil):
		d.connect(random.IntN(2) == 0, random.IntN(2) == 0)
	case n < 4:
		d.leave(true)
	case n < 5:
		d.leave(false)
	case n < 8:
		d.publish(d.conns, []string{"", d.unique("value")}[min(random.IntN(4), 1)], byte(random.IntN(2)))
	default:
		others := []*conn{connect(d.t, d.addresses[0], login{}), connect(d.t, d.addresses[1], login{})}
		d.publish(others, d.unique("foreign"), 1)
		closeAll(others)
	}
}

// connect takes over the device's connection, unless it has a new ID. After a restart, a device always
// announces itself.
func (d *twin) connect(newID, clean bool) {
	if newID || d.login.id == "" {
		d.leave(false)
		d.login.id = d.unique("device")
	}
	d.login.will, d.login.lastWords, d.login.clean = d.topic, d.unique("offline"), clean
	d.story = append(d.story, fmt.Sprintf("connect %s (clean: %v) with %s", d.login.id, clean, d.login.lastWords))
	old := d.conns
	d.conns = []*conn{connect(d.t, d.addresses[0], d.login), connect(d.t, d.addresses[1], d.login)}
	closeAll(old)
	if d.orphaned {
		d.announce()
	}
}

func (d *twin) announce() { d.publish(d.conns, d.unique("online"), 1) }

// publish returns when both servers have processed the message.
func (d *twin) publish(conns []*conn, payload string, qos byte) {
	d.story = append(d.story, fmt.Sprintf("publish %q", payload))
	for _, c := range conns {
		header := packets.FixedHeader{MessageType: packets.Publish, Qos: qos, Retain: true}
		(&packets.PublishPacket{FixedHeader: header, TopicName: d.topic, MessageID: 1, Payload: []byte(payload)}).Write(c.buffer)
		if qos > 0 {
			_, err := expect[*packets.PubackPacket](c)
			harness.Must(d.t, err)
		}
		packets.NewControlPacket(packets.Pingreq).Write(c.buffer)
		_, err := expect[*packets.PingrespPacket](c)
		harness.Must(d.t, err)
	}
	d.orphaned = false
	delete(d.onlyCairn, d.topic)
}

// leave returns when both servers have closed their ends.
func (d *twin) leave(politely bool) {
	for _, c := range d.conns {
		if politely {
			packets.NewControlPacket(packets.Disconnect).Write(c.Conn)
		}
		c.Conn.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, c.Conn)
	}
	if d.conns != nil {
		d.story = append(d.story, fmt.Sprint("leave politely: ", politely))
	}
	closeAll(d.conns)
	d.conns = nil
}

func (d *twin) noteRestart(crash bool) {
	if d.conns == nil {
		return
	}
	closeAll(d.conns)
	d.conns, d.orphaned, d.story = nil, true, append(d.story, fmt.Sprint("restart by a crash: ", crash))
	if crash {
		d.onlyCairn[d.topic] = d.login.lastWords
	}
}

func closeAll(conns []*conn) {
	for _, c := range conns {
		c.Close()
	}
}
