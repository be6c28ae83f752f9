package controller

import (
	"fmt"
	"slices"
	"testing"

	"cairn/engine/kafka/catalog"

	"pgregory.net/rapid"
)

// Wherever replicas stand, and whatever the brokers say meanwhile of their disks, moving them comes
// to an end. No move brings two replicas of a partition into one rack or onto one broker, none is
// taken back, and what somebody has placed stays. Where disks and racks say nothing, all brokers
// have as much in the end.
func TestMovesComeToAnEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		brokers, racks := rapid.IntRange(1, 8).Draw(t, "brokers"), rapid.IntRange(1, 4).Draw(t, "racks")
		disks, withDirectories := rapid.Bool().Draw(t, "disks"), rapid.Bool().Draw(t, "placed")
		w := &work{now: catalog.Empty(catalog.Base{}), unbounded: true}
		rackOf := map[int32]string{}
		used := func() int {
			if !disks {
				return 0
			}
			return rapid.IntRange(0, 10).Draw(t, "used")
		}
		for id := range int32(brokers) {
			rackOf[id] = fmt.Sprint(rapid.IntRange(1, racks).Draw(t, "rack"))
			w.do(create(catalog.BrokerPath(id), catalog.EncodeBroker(&catalog.Broker{ID: id, Rack: rackOf[id], UsedTenths: used()})))
		}
		for n := range rapid.IntRange(1, 8).Draw(t, "topics") {
			a := catalog.TopicAssignment{ID: catalog.UUID{1, 15: byte(n)}, ManuallyAssigned: withDirectories && n%2 == 0}
			factor := rapid.IntRange(1, min(brokers, 3)).Draw(t, "factor")
			some := rapid.IntRange(factor, brokers).Draw(t, "some") // the others are new
			for range rapid.IntRange(1, 12).Draw(t, "partitions") {
				var all []int32
				for id := range int32(some) {
					all = append(all, id)
				}
				a.Partitions = append(a.Partitions, rapid.Permutation(all).Draw(t, "replicas")[:factor])
			}
			name := fmt.Sprint("t", n)
			w.do(create(catalog.TopicPath(name), catalog.EncodeTopic(a)))
			for i, replicas := range a.Partitions {
				w.do(create(catalog.StatePath(name, int32(i)), catalog.EncodeState(catalog.PartitionState{Leader: replicas[0], ISR: replicas})))
			}
		}
		crowded := func(replicas []int32) (n int) {
			in := map[string]int{}
			for _, id := range replicas {
				n += in[rackOf[id]]
				in[rackOf[id]]++
			}
			return n
		}
		f, moves := &facts{}, 0
		seen := map[string]bool{}
		for ; ; moves++ {
			v := newSpread(w.now, f)
			p, to := v.next()
			if p == nil {
				break
			}
			was := p.topic.Partitions[p.index].Replicas
			if len(to) != len(was) || len(slices.Compact(slices.Sorted(slices.Values(to)))) != len(to) || crowded(to) > crowded(was) || p.topic.ManuallyAssigned {
				t.Fatalf("%s-%d (placed: %v) moves from %v to %v, racks %v", p.topic.Name, p.index, p.topic.ManuallyAssigned, was, to, rackOf)
			}
			a := catalog.AssignmentOf(p.topic)
			a.Partitions = slices.Clone(a.Partitions)
			a.Partitions[p.index] = to
			w.do(set(catalog.TopicPath(p.topic.Name), catalog.EncodeTopic(a)))
			w.do(set(catalog.StatePath(p.topic.Name, p.index), catalog.EncodeState(catalog.PartitionState{Leader: to[0], ISR: to})))
			state := ""
			for topic := range w.now.Topics() {
				for _, p := range topic.Partitions {
					state += fmt.Sprint(p.Replicas)
				}
			}
			if seen[state] {
				t.Fatalf("after %d moves all is where it was", moves)
			}
			if seen[state] = true; moves > 1000 {
				t.Fatal("no end of moves")
			}
			if disks {
				id := int32(rapid.IntRange(0, brokers-1).Draw(t, "broker"))
				w.do(set(catalog.BrokerPath(id), catalog.EncodeBroker(&catalog.Broker{ID: id, Rack: rackOf[id], UsedTenths: used()})))
			}
		}
		exchanges(t, w.now, f)
		if disks || withDirectories || racks > 1 {
			return
		}
		f.load.follow(w.now)
		var replicas []int
		for id := range int32(brokers) {
			replicas = append(replicas, f.load.brokers[id].replicas)
		}
		if outweighs(slices.Max(replicas), slices.Min(replicas)) {
			t.Fatalf("the brokers have %v replicas after %d moves", replicas, moves)
		}
	})
}

// exchanges has the brokers exchange partitions of any size. That ends too, and the numbers of
// replicas stay as they are.
func exchanges(t *rapid.T, s *catalog.Snapshot, f *facts) {
	f.bytes = map[int32]map[replicaKey]int64{}
	for b := range s.Brokers() {
		f.bytes[b.ID] = map[replicaKey]int64{}
	}
	for topic := range s.Topics() {
		for i, p := range topic.Partitions {
			size := int64(rapid.IntRange(0, 50).Draw(t, "GiB")) << 30
			for _, id := range p.Replicas {
				f.bytes[id][replicaKey{topic.ID, int32(i)}] = size
			}
		}
	}
	v := newSpread(s, f)
	before := map[int32]int{}
	for _, at := range v.at {
		before[at.id] = at.replicas
	}
	squares := func() (sum float64) {
		for _, has := range v.bytes {
			total := 0.0
			for _, n := range has {
				total += float64(n >> 30)
			}
			sum += total * total
		}
		return sum
	}
	for was := squares(); ; {
		x := v.exchange()
		if x == nil {
			break
		}
		if is := squares(); is >= was {
			t.Fatalf("an exchange makes the data no more even: %v and then %v", was, is)
		} else {
			was = is
		}
		for _, to := range [][]int32{x.heavyTo, x.lightTo} {
			if len(slices.Compact(slices.Sorted(slices.Values(to)))) != len(to) {
				t.Fatalf("twice on one broker: %v", to)
			}
		}
	}
	for _, at := range v.at {
		if at.replicas != before[at.id] {
			t.Fatalf("broker %d had %d replicas and has %d", at.id, before[at.id], at.replicas)
		}
	}
}

// BenchmarkNothingToMove is what a change of the catalog costs where all is even.
func BenchmarkNothingToMove(b *testing.B) {
	w := &work{now: catalog.Empty(catalog.Base{}), unbounded: true}
	for id := range int32(9) {
		w.do(create(catalog.BrokerPath(id), catalog.EncodeBroker(&catalog.Broker{ID: id, Rack: fmt.Sprint(id % 3)})))
	}
	f := &facts{removed: func(int32) bool { return false }}
	for n := range 100 {
		id := catalog.UUID{1, 14: byte(n >> 8), 15: byte(n)}
		replicas, err := placeReplicas(w.now, f, id, 0, 100, 3)
		if err != nil {
			b.Fatal(err)
		}
		name := fmt.Sprint("t", n)
		w.do(create(catalog.TopicPath(name), catalog.EncodeTopic(catalog.TopicAssignment{ID: id, Partitions: replicas})))
		for i, to := range replicas {
			w.do(create(catalog.StatePath(name, int32(i)), catalog.EncodeState(catalog.PartitionState{Leader: to[0], ISR: to})))
		}
	}
	b.Run("look", func(b *testing.B) {
		for b.Loop() {
			takeSurvey(w.now, f, nil)
		}
	})
	b.Run("spread", func(b *testing.B) {
		for b.Loop() {
			if p, _ := newSpread(w.now, f).next(); p != nil {
				b.Fatal(p)
			}
		}
	})
}
