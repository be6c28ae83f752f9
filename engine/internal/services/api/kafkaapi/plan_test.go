package kafkaapi

import (
	"errors"
	"math"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/records"
)

func TestPlannedReplicasKeepTheLeaderAndTheInSyncReplicas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.SliceOfNDistinct(rapid.Int32Range(1, 6), 1, 6, rapid.ID)
		live := nodes.Draw(t, "live")
		var brokers []kmsg.MetadataResponseBroker
		for _, id := range live {
			brokers = append(brokers, kmsg.MetadataResponseBroker{NodeID: id, Rack: unlessEmpty(rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "rack"))})
		}
		partitions := make([]kmsg.MetadataResponseTopicPartition, rapid.IntRange(1, 5).Draw(t, "partitions"))
		factor, possible := rapid.IntRange(1, 6).Draw(t, "factor"), true
		for i := range partitions {
			p := &partitions[i]
			p.Partition, p.Replicas = int32(i), nodes.Draw(t, "replicas")
			p.ISR = rapid.Permutation(p.Replicas).Draw(t, "order")[:rapid.IntRange(1, len(p.Replicas)).Draw(t, "in sync")]
			p.Leader = p.ISR[0]
			possible = possible && len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(live, p.Replicas))))) >= factor
		}
		changes, err := planReplicas(partitions, brokers, factor)
		if possible != (err == nil) || !possible && !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Fatalf("possible is %v, but the error is %v", possible, err)
		}
		for _, p := range partitions {
			to := p.Replicas
			if i := slices.IndexFunc(changes, func(c ReplicaChange) bool { return c.Partition == p.Partition }); i >= 0 {
				to = changes[i].To
			}
			count := func(among []int32) (n int) {
				for _, id := range slices.Compact(slices.Sorted(slices.Values(to))) {
					n += countTrue(slices.Contains(among, id))
				}
				return n
			}
			if possible && (len(to) != factor || count(slices.Concat(live, p.Replicas)) != factor || !slices.Contains(to, p.Leader) ||
				count(p.ISR) != min(len(p.ISR), factor) || count(p.Replicas) != min(len(p.Replicas), factor)) {
				t.Fatalf("%+v gets %v", p, to)
			}
		}
	})
}

func TestNewReplicasSpreadOverRacksAndThenOverNodes(t *testing.T) {
	brokers := []kmsg.MetadataResponseBroker{{NodeID: 1, Rack: new("a")}, {NodeID: 2, Rack: new("a")}, {NodeID: 3, Rack: new("b")}, {NodeID: 4, Rack: new("b")}}
	first := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	changes, err := planReplicas([]kmsg.MetadataResponseTopicPartition{first, first}, brokers, 2)
	if err != nil || !slices.Equal(changes[0].To, []int32{1, 3}) || !slices.Equal(changes[1].To, []int32{1, 4}) {
		t.Fatal(changes, err)
	}
}

func TestShiftStaysWithinThePartition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		start := rapid.Int64Min(0).Draw(t, "start")
		end, committed, shift := rapid.Int64Range(start, math.MaxInt64).Draw(t, "end"), rapid.Int64Min(0).Draw(t, "committed"), rapid.Int64().Draw(t, "shift")
		want := end
		if sum := new(big.Int).Add(big.NewInt(committed), big.NewInt(shift)); sum.IsInt64() {
			want = min(max(sum.Int64(), start), end)
		}
		reset := OffsetReset{To: "shift", Shift: new(api.Int64(shift))}
		if got, _ := reset.target(records.Range{Start: start, End: end}, &committed); got != want {
			t.Fatalf("got %d, want %d", got, want)
		}
	})
}

func TestParseTime(t *testing.T) {
	const noon = 1769860800000
	for text, want := range map[string]int64{
		"1769860800000": noon, "2026-01-31T12:00:00Z": noon, "2026-01-31 12:00:00.25Z": noon + 250, "2026-01-31T13:00:00+01:00": noon,
		"2026-01-31T13:00:00 01:00": noon, "-1m30s": noon - 90_000, "1900-01-01T00:00:00Z": 0, "0": 0,
	} {
		if got, err := parseTime("t", text, time.UnixMilli(noon)); err != nil || *got != want {
			t.Errorf("%q is %d (%v), want %d", text, valueOf(got), err, want)
		}
	}
	for _, text := range []string{"-1", "15m", "2026-01-31", "2026-01-31T12:00:00", "yesterday"} {
		if _, err := parseTime("t", text, time.Now()); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
