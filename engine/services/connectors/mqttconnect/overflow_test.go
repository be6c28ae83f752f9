package mqttconnect

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

func TestPacketIDsCountWhatABrokerDrops(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		var p packetIDs
		sequence, copiesMax, want := math.MaxUint16-r.IntN(300), r.IntN(3), 0
		for i := range 1000 {
			if i%50 == 49 {
				p, want = p.reconnected(true), 0
			}
			skipped := r.IntN(copiesMax + 1)
			if i >= consecutiveMin && r.IntN(100) == 0 {
				skipped = copiesMax + 1 + r.IntN(60_000)
				want += skipped
			}
			sequence += 1 + skipped
			p.observe(&mqttclient.Delivery{PacketID: p.Last - 5, Duplicate: true}, copiesMax)
			p.observe(&mqttclient.Delivery{}, copiesMax) // QoS 0
			p.observe(&mqttclient.Delivery{PacketID: uint16(sequence%math.MaxUint16) + 1}, copiesMax)
			if got := p.skipped; got != want {
				t.Fatalf("seed %d: %d are counted before message %d, want %d", seed, got, i, want)
			}
		}
	}
}

func TestOtherPacketIDsShowNoGap(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		var inFlight []uint16
		for name, next := range map[string]func(i int) uint16{
			"random":      func(int) uint16 { return uint16(r.IntN(math.MaxUint16)) + 1 },
			"small range": func(i int) uint16 { return uint16(i%500) + 1 },
			"wraps to 2":  func(i int) uint16 { return uint16(i%500) + 2 },
			"reordered":   func(i int) uint16 { return uint16(i^(i/500)) + 1 },
			"lowest free": func(int) uint16 {
				if len(inFlight) == 300 {
					inFlight = inFlight[1+r.IntN(300):]
				}
				id := uint16(1)
				for slices.Contains(inFlight, id) {
					id++
				}
				inFlight = append(inFlight, id)
				return id
			},
		} {
			var p packetIDs
			for i := range 1000 {
				p.observe(&mqttclient.Delivery{PacketID: next(i)}, 0)
			}
			if p.skipped != 0 {
				t.Fatalf("seed %d, %s: %d are counted", seed, name, p.skipped)
			}
		}
	}
}

func TestANewSequenceForEachConnectionShowsNoGap(t *testing.T) {
	var p packetIDs
	for _, first := range []uint16{500, 9000, 3000, 1, 700} {
		p = p.reconnected(true)
		p.observe(&mqttclient.Delivery{PacketID: p.Last + 1, Duplicate: true}, 0)
		for i := range uint16(200) {
			p.observe(&mqttclient.Delivery{PacketID: first + i}, 0)
		}
		if p.skipped != 0 {
			t.Fatalf("%d are counted before ID %d", p.skipped, first)
		}
	}
}

func TestPacketIDsAfterAReconnection(t *testing.T) {
	for name, c := range map[string]struct {
		duplicates, fresh []uint16
		copiesMax, want   int
	}{
		"a wraparound among duplicates": {duplicates: []uint16{32766, 32767, 1, 2, 3}, fresh: []uint16{4}},
		"a gap among duplicates":        {duplicates: []uint16{32765, 32766, 32777, 32778}, fresh: []uint16{32779}, want: 10},
		"reordered, with overlaps":      {fresh: []uint16{32767, 32769, 32768, 32770}, copiesMax: 1},
	} {
		p := packetIDs{Last: 32766, Consecutive: consecutiveMin, Lasting: true}
		for i, id := range slices.Concat(c.duplicates, c.fresh) {
			p.observe(&mqttclient.Delivery{PacketID: id, Duplicate: i < len(c.duplicates)}, c.copiesMax)
		}
		if p.skipped != c.want {
			t.Errorf("%s: %d are counted, want %d", name, p.skipped, c.want)
		}
	}
}
