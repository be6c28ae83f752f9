package mqttconnect

import (
	"hash/crc32"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// fingerprints identify the last window of stored messages with QoS 1, oldest first. Each has the
// packet ID above a 32-bit checksum of the topic and the payload, all of which a redelivery keeps.
type fingerprints []uint64

func fingerprintOf(d *mqttclient.Delivery) uint64 {
	sum := crc32.Update(crc32.ChecksumIEEE([]byte(d.Topic)), crc32.IEEETable, d.Payload)
	return uint64(d.PacketID)<<32 | uint64(sum)
}

func (f fingerprints) with(newer ...uint64) fingerprints {
	f = append(f, newer...)
	return f[max(len(f)-limits.MQTTInFlightMax, 0):]
}

// without removes the messages with a packet ID.
func (f fingerprints) without(id uint16) fingerprints {
	return slices.DeleteFunc(f, func(x uint64) bool { return uint16(x>>32) == id })
}

// contains compares only the last message with the packet ID, because a broker reuses an ID only
// after its acknowledgement.
func (f fingerprints) contains(d *mqttclient.Delivery) bool {
	for _, x := range slices.Backward(f) {
		if uint16(x>>32) == d.PacketID {
			return x == fingerprintOf(d)
		}
	}
	return false
}
