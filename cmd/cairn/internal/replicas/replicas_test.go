package replicas

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestResizeSpreadsOverRacksAndLoad(t *testing.T) {
	brokers := []Broker{{1, "a", 0}, {2, "a", 0}, {3, "b", 5}, {4, "b", 4}}
	onOne := Partition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	if got, err := Resize([]Partition{onOne, onOne}, brokers, 2); err != nil || !reflect.DeepEqual(got, [][]int32{{1, 4}, {1, 3}}) {
		t.Errorf("grow: %v, %v", got, err)
	}
	onThree := Partition{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}
	if got, err := Resize([]Partition{onThree}, brokers, 2); err != nil || !reflect.DeepEqual(got, [][]int32{{1, 3}}) {
		t.Errorf("shrink: %v, %v", got, err)
	}
}

func TestResizeKeepsTheLeaderAndTheISR(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.SliceOfNDistinct(rapid.Int32Range(1, 6), 1, 6, rapid.ID)
		var brokers []Broker
		for _, id := range ids.Draw(t, "online") {
			brokers = append(brokers, Broker{id, rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "rack"), rapid.IntRange(0, 3).Draw(t, "load")})
		}
		p := Partition{Replicas: ids.Draw(t, "replicas")}
		p.ISR = rapid.SliceOfNDistinct(rapid.SampledFrom(p.Replicas), 1, len(p.Replicas), rapid.ID).Draw(t, "ISR")
		p.Leader = p.ISR[0]
		factor, available := rapid.IntRange(1, 6).Draw(t, "factor"), len(p.Replicas)
		for _, b := range brokers {
			if !slices.Contains(p.Replicas, b.ID) {
				available++
			}
		}
		targets, err := Resize([]Partition{p}, brokers, factor)
		if (err != nil) != (factor > available) {
			t.Fatalf("%v, with %d brokers available", err, available)
		} else if err != nil {
			return
		}
		got := targets[0]
		kept := func(of []int32) int {
			return len(slices.DeleteFunc(slices.Clone(of), func(id int32) bool { return !slices.Contains(got, id) }))
		}
		if len(got) != factor || len(slices.Compact(slices.Sorted(slices.Values(got)))) != factor || !slices.Contains(got, p.Leader) ||
			kept(p.ISR) != min(factor, len(p.ISR)) || kept(p.Replicas) != min(factor, len(p.Replicas)) {
			t.Fatalf("%+v became %v", p, got)
		}
	})
}
