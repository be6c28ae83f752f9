package metastore

import (
	"context"
	"fmt"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/damage"
)

// Incidents returns the losses of raft entries that no admin has acknowledged. It returns none while
// the ensemble is not serving.
func (s *Store) Incidents() quorum.Incidents {
	data, _ := s.Read(quorum.PathIncidents)
	return quorum.ParseIncidents(data)
}

// AcceptIncidents acknowledges the current incidents, and returns them. It fails if another incident
// is reported at the same moment.
func (s *Store) AcceptIncidents(ctx context.Context) (accepted []damage.Report, err error) {
	if err := s.Sync(ctx); err != nil {
		return nil, err
	}
	var version int32
	err = s.View(func(t *znode.Tree) {
		data, stat, _ := t.Peek(quorum.PathIncidents)
		version = stat.Version
		for _, i := range quorum.ParseIncidents(data) {
			accepted = append(accepted, damage.Report{
				Path: fmt.Sprintf("the raft log of node %d", i.Server), Cause: string(i.Kind), State: damage.Lost,
				Detail: fmt.Sprintf("entries %d to %d (%s)", i.First, i.Last, i.Kind),
			})
		}
	})
	if err != nil || len(accepted) == 0 {
		return nil, err
	}
	return accepted, s.Write(ctx, jute.Op{Type: jute.OpSetData, Path: quorum.PathIncidents, Data: quorum.Incidents{}.Marshal(), Version: version})
}
