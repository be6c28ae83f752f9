package shareserver

import (
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/broker/group"
	"cairn/engine/broker/share/sharegroup"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The pause between checks doubles within these bounds, so that the first ones soon follow a start.
const checkPauseMin, checkPauseMax = time.Second, 30 * time.Second

// checker does the work that must not wait for a member's next fetch:
//
//   - A coordinator sends its stored states to the partitions' leaders. A leader loads a state only
//     for dead letters, deleted records or a final marker, so a check normally writes nothing.
//     It responds with the number of waiting records, from which the coordinator finds stalls.
//   - A leader drops the reports of deleted groups.
//
// Its goroutine runs only while the node coordinates share groups or has reports.
type checker struct {
	s               *Server
	moved           chan struct{} // receives a value when the coordinators may have changed
	mu              sync.Mutex    // protects the fields below
	wanted, running bool
}

// ScheduleCheck tells the server that this node coordinates share groups. It does not block.
func (s *Server) ScheduleCheck() {
	c := &s.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted = true
	if !c.running {
		c.running = s.spawn(c.run)
	}
}

// MetadataChanged hastens the next check if the coordinators may have changed. It does not block.
func (s *Server) MetadataChanged(before, after *catalog.Snapshot) {
	if before.Topic(catalog.GroupOffsetsTopic) != after.Topic(catalog.GroupOffsetsTopic) {
		select {
		case s.checker.moved <- struct{}{}:
		default:
		}
	}
}

func (c *checker) run() {
	for pause := checkPauseMin; ; pause = min(2*pause, checkPauseMax) {
		select {
		case <-c.moved:
			pause = checkPauseMin
			receive(c.s.ctx, time.After(pause))
		case <-time.After(pause):
		case <-c.s.ctx.Done():
		}
		if c.s.ctx.Err() != nil || !c.proceed() {
			return
		}
		groups, listed := c.listGroups()
		c.s.board.review(c.sendStates(groups))
		c.pruneReports()
		if !listed || len(groups)+len(c.s.leaderReports()) > 0 {
			c.s.ScheduleCheck()
		}
	}
}

// proceed reports whether a check is scheduled. If not, the goroutine must end.
func (c *checker) proceed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.wanted = c.wanted, false
	return c.running
}

// listGroups returns the share groups that this node coordinates, or false while it loads some.
func (c *checker) listGroups() ([]group.Listed, bool) {
	type result struct {
		groups []group.Listed
		err    *kerr.Error
	}
	listed := make(chan result, 1)
	c.s.deps.ListGroups(c.s.ctx, nil, func(all []group.Listed, err *kerr.Error) { listed <- result{all, err} })
	r, ok := receive(c.s.ctx, listed)
	return slices.DeleteFunc(r.groups, func(g group.Listed) bool { return !g.Share }), ok && r.err == nil
}

// sendStates has the leaders check the states of the groups, and returns their backlogs by group.
func (c *checker) sendStates(groups []group.Listed) map[string][]sharegroup.Backlog {
	backlogs := map[string][]sharegroup.Backlog{}
	add := func(id string, o sharegroup.Offset, waiting *int64) {
		if waiting != nil {
			backlogs[id] = append(backlogs[id], sharegroup.Backlog{Offset: o, Waiting: *waiting})
		}
	}
	s, snap, remote := c.s, c.s.deps.Catalog(), map[int32][]relayed{}
	offsets, recreated := map[string][]sharegroup.Offset{}, map[group.Partition][]string{}
	for _, g := range groups {
		id := []byte(g.Group)
		a := s.submit(&sharegroup.ReadOffsets{Target: group.To(g.Group)})()
		offsets[g.Group] = a.Offsets
		for _, p := range partitionsOf(snap, a.Recreated) {
			recreated[p] = append(recreated[p], g.Group)
		}
		for _, o := range offsets[g.Group] {
			t := live(snap.TopicByID(o.Topic))
			if o.State == nil || t == nil || t.Partition(o.Number) == nil {
				continue
			}
			if node := snap.LeaderOf(t.Partition(o.Number)); node == s.cfg.ID {
				add(g.Group, o, s.checkState(g.Group, o))
			} else if node >= 0 {
				remote[node] = append(remote[node], relayed{GroupID: id, Store: sharegroup.Store{Offset: o}, Check: true})
			}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(remote)) {
		for i, a := range s.relay.sendAll(node, remote[node]) { // the next check repeats what has failed
			add(string(remote[node][i].GroupID), remote[node][i].Store.Offset, a.Waiting)
		}
	}
	for id, found := range backlogs {
		s.addUnfetched(snap, id, offsets[id], found)
	}
	s.addRecreated(snap, recreated, backlogs)
	return backlogs
}

// pruneReports drops the reports of deleted groups.
func (c *checker) pruneReports() {
	s, unreachable := c.s, map[int32]bool{}
	reports := slices.CompactFunc(s.leaderReports(), func(x, y Report) bool { return x.Group == y.Group })
	for _, r := range reports {
		if node, requested := s.relay.coordinator(r.Group), s.now(); !unreachable[node] {
			switch s.relay.store(&sharegroup.Store{Target: group.To(r.Group)}).Err {
			case kerr.GroupIDNotFound:
				s.ledger.forget(r.Group, requested)
			case kerr.CoordinatorNotAvailable:
				unreachable[node] = true
			}
		}
	}
}

// checkState starts the work that a stored state needs, and returns the number of waiting records.
// It returns nil unless this node leads the partition. It leaves half of the memory to the members.
func (s *Server) checkState(id string, o sharegroup.Offset) *int64 {
	snap := s.deps.Catalog()
	t := live(snap.TopicByID(o.Topic))
	if t == nil {
		return nil
	}
	r, err := s.deps.Replicas.Lookup(t.Name, o.Number)
	if err != nil || r.TopicID() != seglog.ID(t.ID) {
		return nil
	}
	v := r.View()
	if v.Err != nil || !v.Leader {
		return nil
	}
	_, end := v.Log.EpochEnd(o.LeaderEpoch)
	state := o.State.Truncated(end)
	overrides, _ := snap.GroupOverrides(id)
	lag, hasJobs := waiting(v, state, snap.Settings.ShareGroup(overrides).ReadCommitted)
	onlyMarkers := lag > 0 && !hasJobs
	if (onlyMarkers || state.NeedsLeader(v.Start)) && s.bytes.Load() <= s.bytesMax()/2 {
		if p := s.sessions.partition(id, o.Partition, r); p != nil {
			p.catchUp()
		}
	}
	if onlyMarkers {
		lag = 0
	}
	return &lag
}

// catchUp loads or verifies the state, and then trims it, unless members are at work.
func (p *partition) catchUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.inUse() && !p.store.running {
		p.store.background = true
		p.store.checks++
		p.startStore()
	}
}

// finishCatchUp follows each successful load or write. p.mu is held.
func (p *partition) finishCatchUp() {
	if v := p.replica.View(); p.store.background && p.leads(v) {
		if !p.awaitsFuller(v) {
			p.window.Trim(v.Start)
			p.passMarkers(v)
		}
		p.settle()
	}
	p.store.background = false
}
