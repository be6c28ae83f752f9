package store

import (
	"context"
	"encoding/json"
	"math"
	"math/rand/v2"

	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services/schemas/subjects"
)

// A backup lacks the IDs that were assigned after it, by its own cluster or by another restore of it,
// while clients, mirrors and forwarded records still have them. So the registry skips IDs:
//
//  1. A restore writes ownstate.SchemaGapPath, without a gap. So does a recovery from quorum loss.
//  2. The first poll or change chooses the gap, and stores it there.
//  3. A poll or a registration raises the topic's highest ID past the gap. From then on, backups
//     include it, and earlier releases respect it.
//
// The gap's length is random, because nothing else tells two restores of one backup apart. Their
// clocks may be equally wrong, and a clock in the future would use up the IDs.
const (
	// gapMin exceeds the number of schemas that a cluster registers between two backups.
	gapMin = 100_000
	// gapShare limits the random part to a fraction of the free IDs. That is 33 million at first, and
	// leaves IDs after 600 successive restores.
	gapShare = 64
	// lostMax is how many IDs at the start of a gap were probably assigned.
	lostMax = 10_000
)

// gap is the IDs above After, up to and including Through. It is zero until it is chosen.
type gap struct {
	After   int32 `json:"after"`
	Through int32 `json:"through"`
}

// AfterRecovery implements service.AfterRecovery. Only the lost nodes may know that the cluster has
// had schemas, so it applies to every cluster that serves Kafka.
func AfterRecovery(t *znode.Tree) []jute.Op {
	if _, _, kafka := t.Peek(catalog.Root); !kafka {
		return nil
	}
	return ownstate.Put(t, ownstate.SchemaGapPath, []byte("{}"))
}

// chooseGap returns the gap after the highest known ID. random is like rand.Int64N.
func chooseGap(highest int32, random func(int64) int64) gap {
	free := int64(math.MaxInt32 - highest)
	return gap{highest, highest + int32(min(gapMin+random(free/gapShare+1), free))}
}

func parseGap(z stored) (g gap) {
	_ = json.Unmarshal(z.data, &g) // what is unreadable is chosen again
	return g
}

// skipped returns the end of the latest restore's gap, or 0. issued is the result of Issued.
func (s *Store) skipped(ctx context.Context, issued int32) (int32, error) {
	z, err := s.read(ownstate.SchemaGapPath)
	g := parseGap(z)
	if err != nil || !z.exists || g.Through != 0 {
		return g.Through, err
	}
	if err := s.confirm(ctx); err != nil { // an earlier state may have only a part of the restored topic
		return 0, err
	}
	err = s.update(ctx, ownstate.SchemaGapPath, func(z stored) (data []byte) {
		if g = parseGap(z); g.Through == 0 {
			g = chooseGap(max(issued, s.current.Load().HighestID()), rand.Int64N)
			data, _ = json.Marshal(g) // numbers always encode
		}
		return data
	})
	return g.Through, err
}

// RecordGap stores the gap of a restore in the topic. Each poll calls it after Latest, unless the
// registry is a mirror. It leaves a topic alone that a link or another registry may want to fill.
func (s *Store) RecordGap(ctx context.Context, issued int32) error {
	v := s.current.Load()
	if !v.HasOwn() || v.writer == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	through, err := s.skipped(ctx, issued)
	if err != nil || through <= v.HighestID() {
		return err
	}
	_, err = s.Change(ctx, func(state *subjects.State) ([]subjects.Record, error) {
		return []subjects.Record{state.Reserving(through).HighestIDRecord()}, nil
	})
	return err
}

// LostByRestore reports whether an ID that a state lacks was probably assigned after the backup from
// which the registry was last restored.
func (s *Store) LostByRestore(state *subjects.State, id int32) bool {
	z, _ := s.read(ownstate.SchemaGapPath) // after an error, the ID is only unknown
	g := parseGap(z)
	if g.Through == 0 {
		g.After = state.HighestID()
	}
	return z.exists && id > g.After && id-g.After <= lostMax
}
