package hub

import (
	"testing"

	"cairn/engine/services/mqtt/packet"
)

// BenchmarkPublish passes rounds of 16 messages from one client to another, which acknowledges them.
func BenchmarkPublish(b *testing.B) {
	for qos, name := range []string{"QoS 0", "QoS 1"} {
		b.Run(name, func(b *testing.B) {
			r := newRig(b)
			pub, sub := r.join(clean("pub"), 0), r.join(persistent("sub"), 1, "plant/#")
			var round, acks []byte
			for id := range uint16(16) {
				round = packet.AppendPublish(round, packet.V5, &packet.Publish{Topic: "plant/a", QoS: byte(qos), ID: id + 1, Payload: make([]byte, 100)})
			}
			for b.Loop() {
				pub.send(round)
				r.settle()
				pub.take()
				acks = acks[:0]
				for data := sub.take(); len(data) > 0 && qos > 0; {
					f, size, _ := packet.Split(data)
					p, _ := packet.ParsePublish(f, packet.V5)
					acks, data = packet.AppendAck(acks, packet.V5, packet.Ack{Type: packet.PUBACK, ID: p.ID}), data[size:]
				}
				sub.send(acks)
			}
		})
	}
}
