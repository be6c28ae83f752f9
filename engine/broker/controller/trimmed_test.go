package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"

	"pgregory.net/rapid"
)

// trimsRig is a cluster with the partition t-0 on brokers 1, 2 and 3.
type trimsRig struct {
	*rig
	t *testing.T
}

func newTrimsRig(t *testing.T) trimsRig {
	return trimsRig{started(4, strings.Fields("create t assign=1,2,3")), t}
}

func (r trimsRig) list(broker int32, entry ...catalog.Trimmed) {
	s, trims := r.catalog.Current(), &catalog.Trims{}
	if len(entry) > 0 {
		trims.Replicas = map[catalog.PartitionID]catalog.Trimmed{s.Topic("t").Partition(0).ID(): entry[0]}
	}
	ops := []catalog.Op{put(s.TrimsOf(broker) != nil, catalog.BrokerTrimsPath(broker), catalog.EncodeTrims(trims))}
	if _, _, ok := r.tree.Read(catalog.TrimsPath); !ok {
		ops = slices.Insert(ops, 0, create(catalog.TrimsPath, nil))
	}
	r.tree.Multi(ops, func([]catalog.OpResult, error) {})
	r.run([]string{"catchup"}) // may be planned before the write
	r.run([]string{"catchup"})
}

func (r trimsRig) want(leader int32, isr ...int32) {
	r.t.Helper()
	if p := r.catalog.Current().Topic("t").Partition(0); p.Leader != leader || !slices.Equal(p.ISR, isr) {
		r.t.Fatalf("leader %d and ISR %v, want %d and %v", p.Leader, p.ISR, leader, isr)
	}
}

func TestTheFullestReplicaLeads(t *testing.T) {
	r := newTrimsRig(t)
	r.list(1, catalog.Trimmed{To: 90, Capacity: 10})
	r.want(2, 1, 2, 3)
	r.list(2, catalog.Trimmed{To: 10, Capacity: 100})
	r.want(3, 1, 2, 3)
	r.list(3, catalog.Trimmed{To: 20, Capacity: 90})
	r.want(3, 1, 2, 3) // equal disks do not take turns
	r.run(strings.Fields("unregister 3"))
	r.want(2, 1, 2)
	r.run(strings.Fields("unregister 2"))
	r.want(1, 1)
	r.run(strings.Fields("register 2"))
	r.run([]string{"catchup"})
	r.want(2, 1, 2)
}

func TestOneReplicaAtATimeLeavesTheISRForARefill(t *testing.T) {
	r := newTrimsRig(t)
	r.list(2, catalog.Trimmed{To: 9, Refill: true})
	r.want(1, 1, 3)
	r.list(3, catalog.Trimmed{To: 9, Refill: true})
	r.want(1, 1, 3)
	r.run(strings.Fields("insync 1 t:0 1,2,3"))
	r.want(1, 1, 3)
	r.list(2)
	r.want(1, 1, 2)
	r.run(strings.Fields("insync 1 t:0 1"))
	r.run(strings.Fields("insync 1 t:0 1,2,3"))
	r.want(1, 1, 2)
}

func TestAReassignmentKeepsTheFullestReplica(t *testing.T) {
	r := trimsRig{started(4, strings.Fields("create t assign=1")), t}
	r.list(2, catalog.Trimmed{To: 9})
	r.run(strings.Fields("reassign t:0 2"))
	r.run([]string{"catchup"})
	r.want(1, 2, 1)
	r.list(2, catalog.Trimmed{To: 9, Refill: true})
	r.want(1, 1)
	r.list(2)
	r.want(2, 2)
}

// Wherever the replicas begin, they end up in proportion to the disks, and no move is taken back.
func TestReplicasAreBalancedByCapacity(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &work{now: catalog.Empty(catalog.Base{}), unbounded: true}
		capacities := rapid.SliceOfN(rapid.SampledFrom([]int64{1 << 27, 1 << 30, 1 << 31, 1 << 34}), 2, 6).Draw(t, "capacities")
		var brokers []int32
		for id, capacity := range capacities {
			brokers = append(brokers, int32(id))
			w.do(create(catalog.BrokerPath(int32(id)), catalog.EncodeBroker(&catalog.Broker{Capacity: capacity})))
		}
		a := catalog.TopicAssignment{ID: catalog.UUID{1}, Partitions: make([][]int32, rapid.IntRange(1, 40).Draw(t, "partitions"))}
		for i := range a.Partitions {
			a.Partitions[i] = []int32{rapid.SampledFrom(brokers).Draw(t, "broker")}
		}
		f, seen := &facts{}, map[string]bool{}
		for {
			w.do(set(catalog.TopicPath("t"), catalog.EncodeTopic(a)))
			for i, to := range a.Partitions {
				w.do(set(catalog.StatePath("t", int32(i)), catalog.EncodeState(catalog.PartitionState{Leader: to[0], ISR: to})))
			}
			if seen[fmt.Sprint(a.Partitions)] {
				t.Fatalf("back at %v", a.Partitions)
			}
			seen[fmt.Sprint(a.Partitions)] = true
			p, to := newSpread(w.now, f).next()
			if p == nil {
				break
			}
			a.Partitions[p.index] = to
		}
		for _, x := range brokers {
			for _, y := range brokers {
				hasX, hasY := int64(f.load.brokers[x].replicas), int64(f.load.brokers[y].replicas)
				if 4*(hasX-1)*capacities[y] > 5*(hasY+1)*capacities[x] {
					t.Fatalf("%d replicas on %d bytes, and %d on %d", hasX, capacities[x], hasY, capacities[y])
				}
			}
		}
	})
}

func TestPlacementFollowsCapacity(t *testing.T) {
	for _, c := range []struct {
		name              string
		capacities        []int64
		replicas, leaders int // of the first broker
	}{
		{"one small disk", []int64{120, 2000, 2000, 2000}, 2, 1},
		{"similar disks", []int64{1700, 2000, 1900, 2100}, 9, 3},
		{"an older release", []int64{120, 2000, 2000, 0}, 9, 3},
		{"no choice", []int64{120, 2000, 2000}, 12, 4},
	} {
		w := &work{now: catalog.Empty(catalog.Base{}), unbounded: true}
		for id, capacity := range c.capacities {
			w.do(create(catalog.BrokerPath(int32(id)), catalog.EncodeBroker(&catalog.Broker{Capacity: capacity})))
		}
		withDirectories, err := placeReplicas(w.now, &facts{}, catalog.UUID{1}, 0, 12, 3)
		got := load{brokers: map[int32]brokerLoad{}}
		for _, replicas := range withDirectories {
			got.add(replicas, 1)
		}
		if has := got.brokers[0]; err != nil || has.replicas > c.replicas || has.replicas < c.replicas-1 || has.leaders > c.leaders || has.leaders < c.leaders-1 {
			t.Errorf("%s: %+v, %v", c.name, got.brokers, err)
		}
	}
}

// The small disk holds fewer bytes than the large one, and is much fuller.
func TestLargePartitionsLeaveASmallDisk(t *testing.T) {
	w := &work{now: catalog.Empty(catalog.Base{}), unbounded: true}
	w.do(create(catalog.BrokerPath(1), catalog.EncodeBroker(&catalog.Broker{Capacity: 100 << 20, UsedTenths: 8})))
	w.do(create(catalog.BrokerPath(2), catalog.EncodeBroker(&catalog.Broker{Capacity: 400 << 20, UsedTenths: 2})))
	a := catalog.TopicAssignment{ID: catalog.UUID{1}, Partitions: [][]int32{{1}, {2}, {2}, {2}, {2}}}
	w.do(create(catalog.TopicPath("t"), catalog.EncodeTopic(a)))
	f := &facts{bytes: map[int32]map[replicaKey]int64{1: {}, 2: {}}}
	for i, to := range a.Partitions {
		w.do(create(catalog.StatePath("t", int32(i)), catalog.EncodeState(catalog.PartitionState{Leader: to[0], ISR: to})))
		f.bytes[to[0]][replicaKey{a.ID, int32(i)}] = []int64{80, 20, 22, 22, 22}[i] << 20
	}
	v := newSpread(w.now, f)
	if x := v.exchange(); x == nil || x.heavy.index != 0 || x.light.index != 1 || v.exchange() != nil || !unevenlyFull(w.now) {
		t.Errorf("the exchange is %+v", x)
	}
}
