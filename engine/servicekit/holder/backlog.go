package holder

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/hold"
)

// queryTimeout is how long a broker that does not respond may delay a status.
const queryTimeout = 3 * time.Second

// sum collects the brokers' reports.
type sum struct {
	mu      sync.Mutex // protects the fields below
	backlog hold.Backlog
	topics  map[string]hold.TopicBacklog
	// waiting, if not nil, gets the offset of each partition that has a backlog.
	waiting map[string]int64
}

// Backlog asks all brokers for a hold's backlog. If live is nil, it uses the stored positions, which
// lag behind a running task's by up to limits.HoldWriteInterval.
func (h *Holds) Backlog(ctx context.Context, name string, live []hold.Position) (hold.Backlog, error) {
	return h.measure(ctx, name, live, nil)
}

func (h *Holds) measure(ctx context.Context, name string, live []hold.Position, waiting map[string]int64) (hold.Backlog, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	held, err := h.named(ctx, name)
	if err != nil {
		return hold.Backlog{AvailableBytes: -1}, err
	}
	positions := held.Positions
	if live != nil {
		positions = hold.Sorted(live)
	}
	s, table := h.catalog(), h.table()
	total := sum{backlog: hold.Backlog{AvailableBytes: -1}, topics: map[string]hold.TopicBacklog{}, waiting: waiting}
	for p, topic := range table.Deleted(held.ID) {
		if lost := hold.ResumeDeleted(positions.Of(p), table.Marks(held.ID, p)); lost.Records > 0 {
			total.add(hold.TopicBacklog{Name: topic, Lost: lost.Records})
		}
	}
	led := map[int32][]hold.Position{}
	for t := range s.Topics() {
		if t.Deleting || !held.Matcher.Matches(t.Name) {
			continue
		}
		total.add(hold.TopicBacklog{Name: t.Name})
		for _, p := range t.Partitions {
			leader := s.LeaderOf(p)
			led[leader] = append(led[leader], positions.Of(hold.Partition{TopicID: t.ID, Index: p.Index}))
		}
	}
	total.backlog.Partial = len(led[catalog.NoLeader]) > 0
	var requested sync.WaitGroup
	for b := range s.Brokers() {
		requested.Go(func() { h.queryBroker(ctx, s, b.ID, held.ID, led[b.ID], &total) })
	}
	requested.Wait()
	for _, topic := range slices.Sorted(maps.Keys(total.topics)) {
		total.backlog.Topics = append(total.backlog.Topics, total.topics[topic])
	}
	return total.backlog, nil
}

// queryBroker asks one broker about the partitions that it leads, and then for its free space.
func (h *Holds) queryBroker(ctx context.Context, s *catalog.Snapshot, broker int32, id int64, all []hold.Position, total *sum) {
	for _, page := range append(slices.Collect(slices.Chunk(all, limits.HoldQueryPartitionsMax)), nil) {
		report, err := h.query(ctx, broker, hold.Query{Hold: id, Positions: page})
		total.mu.Lock()
		if total.backlog.Partial = total.backlog.Partial || err != nil; err == nil {
			total.addReport(s, page, report)
		}
		total.mu.Unlock()
		if err != nil {
			return
		}
	}
}

func (total *sum) addReport(s *catalog.Snapshot, page []hold.Position, r hold.Report) {
	b := &total.backlog
	if r.AvailableBytes >= 0 && (b.AvailableBytes < 0 || r.AvailableBytes < b.AvailableBytes) {
		b.AvailableBytes = r.AvailableBytes
	}
	for i, u := range r.Partitions {
		b.Partial = b.Partial || !u.Led
		_, lost := hold.Resume(page[i], u.Start)
		name := s.TopicByID(page[i].TopicID).Name
		if total.waiting != nil && u.Offsets > 0 {
			total.waiting[fmt.Sprintf("%s-%d", name, page[i].Index)] = page[i].Offset
		}
		total.add(hold.TopicBacklog{Name: name, Bytes: u.Bytes, Offsets: u.Offsets, Lost: lost.Records})
	}
}

func (total *sum) add(more hold.TopicBacklog) {
	b, t := &total.backlog, total.topics[more.Name]
	b.Bytes, b.Offsets, b.Lost = b.Bytes+more.Bytes, b.Offsets+more.Offsets, b.Lost+more.Lost
	total.topics[more.Name] = hold.TopicBacklog{Name: more.Name, Bytes: t.Bytes + more.Bytes, Offsets: t.Offsets + more.Offsets, Lost: t.Lost + more.Lost}
}
