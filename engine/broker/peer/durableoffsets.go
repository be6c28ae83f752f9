package peer

import (
	"encoding/binary"
	"fmt"
	"time"

	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
)

// Followers tell leaders how far they have flushed in one-way messages. A message is a sequence of
// reports (fetcher.DurableOffset) of 40 bytes each, big-endian: topic id (16), partition (4),
// leader epoch (4), offset (8), broker epoch (8). The sender's id is not included, because the
// inter-node transport supplies it.
const (
	durableOffsetBytes = 16 + 4 + 4 + 8 + 8
	durableOffsetsMax  = 8192
)

// ReportDurable tells a leader up to which offsets this follower has flushed its logs. It
// implements fetcher.Leaders. Delivery is not guaranteed; the fetcher repeats its reports.
func (p *Peers) ReportDurable(to int32, offsets []fetcher.DurableOffset) {
	for len(offsets) > 0 {
		n := min(len(offsets), durableOffsetsMax)
		p.link.Send(uint64(to), appendDurableOffsets(make([]byte, 0, n*durableOffsetBytes), offsets[:n]))
		offsets = offsets[n:]
	}
}

// SendPhase tells a broker how long ago this node's current round of replication began. The message is
// a report for the topic id 0, with nanoseconds as its offset. No topic has that id, so older releases
// ignore it.
func (p *Peers) SendPhase(to int32, elapsed time.Duration) {
	p.ReportDurable(to, []fetcher.DurableOffset{{Partition: phasePartition, Offset: int64(elapsed)}})
}

const phasePartition = -1

// receive dispatches one report.
func (h *Handlers) receive(v fetcher.DurableOffset) {
	if !v.Topic.IsZero() || v.Partition != phasePartition {
		h.Durable(v)
	} else if h.Phase != nil {
		h.Phase(v.Member.Broker, time.Duration(v.Offset))
	}
}

func appendDurableOffsets(b []byte, offsets []fetcher.DurableOffset) []byte {
	for _, v := range offsets {
		b = append(b, v.Topic[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(v.Partition))
		b = binary.BigEndian.AppendUint32(b, uint32(v.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(v.Offset))
		b = binary.BigEndian.AppendUint64(b, uint64(v.Member.Epoch))
	}
	return b
}

// eachDurableOffset decodes the durable offset reports in a message from a broker.
func eachDurableOffset(from int32, b []byte, f func(fetcher.DurableOffset)) error {
	if len(b)%durableOffsetBytes != 0 {
		return fmt.Errorf("durable offset message has invalid size %d", len(b))
	}
	for ; len(b) > 0; b = b[durableOffsetBytes:] {
		f(fetcher.DurableOffset{
			Topic: seglog.ID(b[:16]), Partition: int32(binary.BigEndian.Uint32(b[16:])), Epoch: int32(binary.BigEndian.Uint32(b[20:])),
			Offset: int64(binary.BigEndian.Uint64(b[24:])), Member: partition.Member{Broker: from, Epoch: int64(binary.BigEndian.Uint64(b[32:]))},
		})
	}
	return nil
}

// Message handles a one-way message from another broker.
func (p *Peers) Message(from uint64, b []byte) {
	h := p.serving.Load()
	if h == nil {
		return // not serving yet; the message can be dropped, because the sender repeats its reports
	}
	if err := eachDurableOffset(int32(from), b, h.receive); err != nil {
		p.log.Error("cannot decode a message from another broker", "broker", from, "error", err)
	}
}
