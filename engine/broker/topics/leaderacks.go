package topics

import (
	"encoding/json"
	"fmt"

	"cairn/engine/broker/replica"
)

// leaderAcks holds the last leader epoch in which each partition has acknowledged uncommitted records.
// A log does not show its producers' acks setting, so without this a leader that lost its power would
// truncate such records unreported. It is stored in the first log directory.
type leaderAcks struct {
	epochs  map[string]int32 // by acksKey
	waiting []func()         // for the next write
}

func acksKey(p *part) string { return fmt.Sprintf("%v-%d", p.topicID, p.tp.Partition) }

// LeaderAcks implements replica.Deps.LeaderAcks.
func (t *Topics) LeaderAcks(r *replica.Replica, epoch int32, done func()) {
	t.post(func(o *owner) {
		if p, a := o.parts[r.TopicPartition()], &o.resolutions.acks; p != nil && p.replica == r {
			a.epochs[acksKey(p)], a.waiting = epoch, append(a.waiting, done)
		}
	})
}

func (a *leaderAcks) load(o *owner) {
	if len(o.deps.Dirs) == 0 || json.Unmarshal(o.deps.Dirs[0].Integrity.LeaderAcks.Read(), &a.epochs) != nil || a.epochs == nil {
		a.epochs = map[string]int32{}
	}
}

func (a *leaderAcks) opened(p *part) {
	if epoch, ok := a.epochs[acksKey(p)]; ok {
		p.replica.AckedIn(epoch)
	}
}

func (a *leaderAcks) storeIfChanged(o *owner) {
	if len(a.waiting) == 0 {
		return
	}
	content, _ := json.Marshal(a.epochs) // cannot fail
	dir, waiting := o.deps.Dirs[0], a.waiting
	a.waiting = nil
	dir.Integrity.LeaderAcks.Write(content)
	dir.CheckpointNew(func(err error) {
		for _, done := range waiting {
			if err == nil { // or else acks=1 keeps waiting for the commit in this epoch
				done()
			}
		}
	})
}
