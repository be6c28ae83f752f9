package sim

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"cairn/engine/broker"
	"cairn/engine/ensemble/raftlog/powercut"
	"cairn/engine/kafka/catalog"
	"cairn/engine/node"
	"cairn/engine/services/mqtt/devicetest"
	"cairn/engine/services/mqtt/packet"
)

const (
	mqttPort = 1883
	// deviceSilenceMax is how long a device waits for the server before it tries another node.
	deviceSilenceMax = 1500 * time.Millisecond
)

// Devices publish and subscribe on any node, while nodes lose power, stop and are cut off. No
// acknowledged message is lost, none with QoS 2 is repeated, and each publisher's order is kept.
func TestMQTT(t *testing.T) {
	total := eachSeed(t, config{mqtt: true}, func(w *world, total map[string]int) {
		total["acknowledged"] += w.mqtt.Acknowledged
		total["delivered"] += w.mqtt.Delivered
		total["repeated with QoS 1"] += w.mqtt.Repeated
	})
	if total["acknowledged"] == 0 {
		t.Error("no message was acknowledged")
	}
}

// devices are the MQTT clients of a run.
type devices struct {
	*devicetest.Fleet
	w *world
	// trap is called once, when a device has just got an acknowledgement.
	trap func()
}

func configureMQTT(cfg *node.Config, adjust *node.Adjust, id uint64) {
	adjust.Without = []string{"MQTT recording"} // the seed does not schedule connectors
	cfg.Kafka = &broker.OperatorSettings{Listen: fmt.Sprintf("10.0.0.%d:%d", id, kafkaPort)}
	cfg.MQTT.Listen = []string{fmt.Sprintf("10.0.0.%d:%d", id, mqttPort)}
}

func startDevices(w *world) *devices {
	all := &devices{Fleet: devicetest.NewFleet(w.clientCount(4), w.failf), w: w}
	for i, d := range all.Devices {
		(&device{Device: d, all: all, address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 3, 0, byte(i + 1)}), 50000)}).act()
	}
	return all
}

// ready reports whether the log has three replicas in sync, and all devices have subscribed.
func (all *devices) ready() bool {
	log := all.w.nodes[1].proc.Catalog().Topic(catalog.MQTTTopic)
	return all.Subscribed() && log != nil && len(log.Partitions[0].ISR) >= 3
}

func (all *devices) lacks() string {
	if all == nil {
		return ""
	}
	return all.Lacks()
}

// faults begins each run with a power cut.
func (all *devices) faults(f *faults) []func() {
	w := all.w
	cut := func() {
		everywhere := w.rand().IntN(3) == 0
		all.trap = func() { all.cutPower(f, everywhere) }
	}
	w.sched.After(f.duration(500*time.Millisecond), "first cut", cut)
	return []func(){cut, cut, f.powerCut, f.kill, f.stop, f.isolate, f.cutLink, f.pause, f.slowDisk, f.wires}
}

// cutPower cuts the power of the hub's node, or of all nodes.
func (all *devices) cutPower(f *faults, everywhere bool) {
	for _, id := range all.w.ids {
		b := all.w.nodes[id]
		if b.proc == nil || b.stopping || f.ended {
			continue
		}
		if r := b.proc.replicaOf(partitionName{catalog.MQTTTopic, 0}); everywhere || r != nil && r.View().Leader {
			f.count("power cut after an acknowledgement", id)
			b.crash(powercut.Tail{}, powercut.Damage{}, false)
			all.w.restart(b)
		}
	}
}

// device connects a model device to the simulated network.
type device struct {
	*devicetest.Device
	all      *devices
	address  netip.AddrPort
	wire     *wire
	received time.Duration
}

func (d *device) act() {
	w := d.all.w
	switch silence := w.now() - d.received; {
	case w.over:
		return
	case d.wire == nil:
		d.wire, _ = w.dial(d, w.nodes[w.ids[w.rand().IntN(len(w.ids))]], mqttPort) // nil if refused
		d.received = w.now()
		d.send(packet.AppendConnect(nil, &d.Connect))
	case silence > deviceSilenceMax:
		d.drop("no response")
	case silence > deviceSilenceMax/2 && d.Online:
		d.send(packet.Append(nil, packet.PINGREQ))
	case !w.faults.ended:
		d.send(append(d.Publish(), d.Publish()...))
	}
	w.sched.After(min(w.pace(time.Duration(w.rand().Int64N(int64(200*time.Millisecond)))), deviceSilenceMax/2), d.label(), d.act)
}

func (d *device) send(data []byte) {
	if d.wire != nil && len(data) > 0 {
		d.wire.send(data)
	}
}

func (d *device) label() string        { return d.Connect.ClientID }
func (d *device) from() netip.AddrPort { return d.address }

func (d *device) receive(_ *wire, data []byte) {
	all, before := d.all, d.all.Acknowledged
	d.received = all.w.now()
	if d.send(d.Receive(data)); all.Acknowledged > before && all.trap != nil {
		all.w.sched.After(0, "trap", all.trap)
		all.trap = nil
	}
}

func (d *device) drop(why string) {
	if d.wire != nil {
		d.wire.hangUp()
		d.lost(d.wire, why)
	}
}

func (d *device) lost(_ *wire, why string) {
	d.all.w.trace("%s has lost its connection: %s", d.label(), why)
	d.wire = nil
	d.Reset()
}
