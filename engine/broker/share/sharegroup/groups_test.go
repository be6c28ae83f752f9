package sharegroup

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker/group"
	"cairn/engine/broker/share"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// oneTopic has the topic "t" with the zero id, unless that has no partitions.
type oneTopic struct {
	group.Topics
	partitions int32
	version    int64
}

func (t oneTopic) ID(string) ([16]byte, bool) { return [16]byte{}, t.partitions > 0 }
func (t oneTopic) Name([16]byte) string       { return "t"[:min(t.partitions, 1)] }
func (t oneTopic) Partitions([16]byte) int32  { return t.partitions }
func (t oneTopic) Version() int64             { return t.version }

func setUp(partitions int32) (*Groups, Env) {
	own := &settings.ShareGroup{Session: time.Minute, MembersMax: 20}
	return New(limits.Group{GroupsMax: 10, BytesMax: 1 << 20}),
		Env{Topics: oneTopic{partitions: partitions, version: 5}, Settings: func(string) *settings.ShareGroup { return own }, Spare: 1 << 20}
}

func beat(id string, epoch int32) *Heartbeat {
	return &Heartbeat{group.To("g"), Member{ID: id, Epoch: epoch, Topics: []string{"t"}}, 0}
}

func store(owner, sequence uint64, start int64) *Store {
	return &Store{group.To("g"), Offset{State: share.StartAt(start)}, owner, sequence, false, share.Losses{}, 0}
}

func reset(start int64) *AlterOffsets {
	return &AlterOffsets{group.To("g"), []Offset{{State: share.StartAt(start)}}}
}

func TestAssignmentsAreEven(t *testing.T) {
	for partitions := int32(1); partitions <= 12; partitions++ {
		s, env := setUp(partitions)
		for members := range 20 {
			s.Step(env, beat(fmt.Sprint(members), 0))
			sharing, loads := make([]int, partitions), []int{}
			for _, m := range s.Step(env, &Describe{group.To("g")}).Members {
				own := slices.Compact(m.Assignment[0].Partitions)
				loads = append(loads, len(own))
				for _, p := range own {
					sharing[p]++
				}
			}
			if slices.Min(loads) == 0 || slices.Max(loads)-slices.Min(loads) > 1 || slices.Min(sharing) != slices.Max(sharing) {
				t.Fatalf("partitions per member %v, members per partition %v", loads, sharing)
			}
		}
	}
}

func TestWritesAreFenced(t *testing.T) {
	s, env := setUp(1)
	for i, c := range []struct {
		q     Request
		err   *kerr.Error
		start int64
	}{
		{reset(3), nil, 3}, {store(1, 0, 0), nil, 3}, {store(1, 2, 5), nil, 5},
		{store(1, 0, 0), nil, 5}, {store(1, 1, 4), kerr.FencedStateEpoch, 5}, // a delayed load and a delayed write
		{store(2, 0, 0), nil, 5}, {store(1, 3, 9), kerr.FencedStateEpoch, 5},
		{reset(1), nil, 1}, {store(2, 1, 9), kerr.FencedStateEpoch, 1},
		{beat("a", 0), nil, 1}, {reset(0), kerr.NonEmptyGroup, 1},
	} {
		err := s.Step(env, c.q).Err
		if start, _ := s.Step(env, &ReadOffsets{group.To("g")}).Offsets[0].State.Start(); err != c.err || start != c.start {
			t.Fatalf("step %d: %v, start offset %d", i, err, start)
		}
	}
}

func TestLoads(t *testing.T) {
	s, env := setUp(1)
	s.Step(env, beat("a", 0))
	for i, c := range []struct {
		owner                       uint64
		epoch                       int32
		background, fenced, created bool
	}{
		{owner: 1, epoch: 3, background: true, fenced: true},
		{owner: 1, epoch: 3, created: true},
		{owner: 1, epoch: 3, created: true}, // the first response was lost
		{owner: 2, epoch: 2, background: true, fenced: true},
		{owner: 2, epoch: 3, background: true},
		{owner: 2, epoch: 3},
	} {
		q := store(c.owner, 0, 7)
		q.LeaderEpoch, q.Background = c.epoch, c.background
		if a := s.Step(env, q); a.Created != c.created || (a.Err == kerr.FencedStateEpoch) != c.fenced {
			t.Fatalf("step %d: %+v", i, a)
		}
	}
}

func TestOnlyNewerMetadataDeletesAState(t *testing.T) {
	s, env := setUp(1)
	s.Step(env, reset(3))
	for removed, version := range []int64{4, 6} {
		env.Topics = oneTopic{version: version}
		if s.Tick(env); s.RemoveUnused() != removed {
			t.Errorf("version %d leaves %d groups", version, s.Len())
		}
	}
}

func TestExistingGroupsContinueWhenMemoryIsFull(t *testing.T) {
	s, env := setUp(1)
	s.Step(env, reset(3))
	env.Spare = 0
	other := beat("a", 0)
	other.Group = "new"
	if !s.Step(env, other).Full || s.Step(env, beat("a", 0)).Err != nil || s.Step(env, store(1, 0, 0)).Err != nil {
		t.Error("only the new group must be refused")
	}
}

func TestACompactedLogGivesTheSameGroups(t *testing.T) {
	s, env := setUp(3)
	r := rand.New(rand.NewPCG(1, 0))
	var log []group.Record
	for step := range 3000 {
		s.Step(env, []Request{
			beat(fmt.Sprint(r.IntN(3)), -r.Int32N(2)), store(1+r.Uint64N(2), r.Uint64N(3), r.Int64N(99)), reset(r.Int64N(99)),
			&DeleteOffsets{group.To("g"), map[[16]byte]bool{{}: true}},
		}[r.IntN(4)])
		env.Now.Mono += 5 * time.Second
		if s.Tick(env); s.Has("g") && r.IntN(9) == 0 {
			s.Delete("g")
		}
		for _, record := range s.TakeRecords() {
			log = append(slices.DeleteFunc(log, func(old group.Record) bool { return string(old.Key) == string(record.Key) }), record)
		}
		loaded, _ := setUp(3)
		for _, record := range log {
			if err := loaded.Replay(record.Key, record.Value); err != nil || !Owns(record.Key) {
				t.Fatal(err)
			}
		}
		g, h := s.groups["g"], loaded.groups["g"]
		if s.Bytes() != loaded.Bytes() || g != nil && (g.epoch != h.epoch || !reflect.DeepEqual(g.states, h.states)) {
			t.Fatalf("step %d: %+v is loaded as %+v", step, g, h)
		}
	}
}

func FuzzReplay(f *testing.F) {
	s, env := setUp(1)
	s.Step(env, reset(3))
	s.Step(env, beat("a", 0))
	s.putLedger(s.groups["g"], group.Partition{}, ledger{waitingSince: 1})
	for _, r := range s.TakeRecords() {
		f.Add(r.Key, r.Value)
		f.Add(r.Key, r.Value[:len(r.Value)-1])
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if s, _ := setUp(1); Owns(key) && s.Replay(key, value) != nil && s.Bytes() != 0 {
			t.Error("a malformed record has changed the groups")
		}
	})
}
