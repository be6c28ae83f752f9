package ensemble

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/repair"
	"cairn/engine/ensemble/znode"
	"cairn/platform/observe"
)

// Recovery describes the result of Recover.
type Recovery = repair.Recovery

// Recover makes this node the only voter of its ensemble, using only the data on its own disk. It
// is a last resort for when the other servers are permanently lost. Acknowledged writes that are
// missing from this disk are lost. The node must be stopped.
//
// The other servers stay in the configuration. Each is fenced once it reaches this node, and can
// rejoin as a new member.
//
// An interrupted Recover is safe to repeat: nothing changes until a new snapshot is completely
// written.
func Recover(cfg Config, deps Deps) (Recovery, error) {
	cfg = cfg.withDefaults()
	if deps.Observer == nil {
		deps.Observer = observe.Discard()
	}
	disk, err := membership.ReadDisk(directory(cfg, deps))
	if err != nil {
		return Recovery{}, err
	}
	log, found, tree, err := openLog(cfg, deps)
	if err != nil {
		return Recovery{}, err
	}
	survivor := repair.Survivor{
		Server: cfg.NodeID, Disk: &disk, Log: log, Found: found, Tree: tree, Random: deps.Random, ChunkBytes: snapshotChunkBytes, Advance: deps.Advance,
		Replay: func(e *raftlog.Entry) error {
			if err := cfg.replay(tree, pb.EntryType(e.Type), e.Data); err != nil {
				return err
			}
			return cfg.checkRules(tree)
		},
		Apply: func(e *znode.Entry) znode.Outcome { return cfg.apply(tree, e) },
	}
	out, err := survivor.Recover()
	if err == nil {
		err = log.Flush()
	}
	if err := errors.Join(err, log.Close()); err != nil {
		return out, fmt.Errorf("recover the znodes in %s: %w", cfg.Dir, err)
	}
	disk.Begun, disk.Rejoin, disk.Fence = true, "", membership.Fence{}
	return out, disk.Write()
}

// Survey asks the other servers for the state of their logs. It needs no quorum.
func (e *Ensemble) Survey(ctx context.Context) (membership.Survey, error) {
	if e.deps.Request == nil {
		return membership.Survey{}, ErrAlone
	}
	result := make(chan membership.Survey, 1)
	e.onLoop(func(o *owner) { o.survey(result) })
	select {
	case s := <-result:
		return s, nil
	case <-ctx.Done():
		return membership.Survey{}, context.Cause(ctx)
	}
}

func (o *owner) survey(result chan<- membership.Survey) {
	s, requests := o.members.Survey()
	if len(requests) == 0 {
		result <- s
	}
	for _, server := range slices.Sorted(maps.Keys(requests)) {
		o.e.deps.Request(server, requests[server], func(response []byte, err error) {
			o.e.onLoop(func(*owner) {
				if a := new(membership.Response); err == nil && json.Unmarshal(response, a) == nil {
					s.Others[server] = a
				} else if errors.Is(err, ErrSuperseded) {
					s.Others[server] = &membership.Response{State: membership.StateRemoved, Led: true}
				}
				delete(requests, server)
				if len(requests) == 0 {
					result <- s
				}
			})
		})
	}
}
