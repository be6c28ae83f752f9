package state

import (
	"fmt"
	"maps"
)

const loadBytes = 256 << 10

// Loaded is the result of replaying a log.
type Loaded struct {
	*State
	// Header is the last one, and zero if no hub has written to the log.
	Header     Header
	Start, End int64
	// Missing counts the lost records since the latest intact checkpoint. If there are any, the
	// sessions have been deleted, and Dropped counts their queued messages. Losses has each queue's
	// part of that.
	Missing, Dropped int64
	Losses           []Loss
}

// Load replays the log below end, which must be committed. It starts at the latest checkpoint, or at
// the log's start if that checkpoint is damaged.
func Load(log Log, end int64) (*Loaded, error) {
	start := log.Start()
	latest, err := lastHeader(log, start, end)
	if err != nil {
		return nil, err
	}
	r, err := replay(log, max(start, latest.Checkpoint), end)
	if err == nil && !r.restored && latest.Checkpoint > start {
		r, err = replay(log, start, end)
	}
	if err != nil {
		return nil, err
	}
	r.Start, r.End = start, end
	r.Trimmed(start)
	return &r.Loaded, nil
}

// lastHeader searches backward, past fences and the parts of an incomplete checkpoint.
func lastHeader(log Log, start, end int64) (Header, error) {
	for end > start {
		c, err := ReadChunk(log, end-1, 1)
		if err != nil {
			return Header{}, err
		}
		if len(c.Records) > 0 {
			r, _ := decode(c.Records[0].Value) // the replay reports an error
			if h, ok := r.(*Header); ok {
				return *h, nil
			}
		}
		end = c.First
	}
	return Header{}, nil
}

type replayer struct {
	Loaded
	next     int64  // the offset of the next record, unless records are missing
	staged   *State // what the parts of the current checkpoint have built
	restored bool   // a checkpoint has replaced the state
}

func replay(log Log, from, end int64) (*replayer, error) {
	r := &replayer{Loaded: Loaded{State: New()}}
	for from < end {
		c, err := ReadChunk(log, from, loadBytes)
		if err != nil {
			return nil, err
		}
		for _, stored := range c.Between(from, end) {
			if err := r.add(stored); err != nil {
				return nil, fmt.Errorf("offset %d: %w", stored.Offset, err)
			}
		}
		from = c.Next
	}
	if r.Missing > 0 {
		r.resetSessions()
	}
	return r, nil
}

func (r *replayer) add(stored Stored) error {
	record, err := decode(stored.Value)
	if err != nil {
		return err
	}
	if stored.Offset > r.next {
		r.staged = nil
		if !onlyCheckpointLost(r.next, stored.Offset, record) {
			r.Missing += stored.Offset - r.next
		}
	}
	r.next = stored.Offset + 1
	switch record := record.(type) {
	case *Header:
		r.Header, r.staged = *record, nil
	case *part:
		return r.addPart(stored.Offset, record)
	default:
		r.Apply(stored.Offset, record)
	}
	return nil
}

// onlyCheckpointLost reports whether the record after a gap shows that the gap is within a checkpoint.
func onlyCheckpointLost(from, to int64, after Record) bool {
	switch r := after.(type) {
	case *part:
		return r.begin.Offset <= from
	case *Header:
		return r.Checkpoint <= from && to <= r.CheckpointEnd
	}
	return false
}

// addPart reads a checkpoint only if records before it are missing, which includes trimmed ones.
func (r *replayer) addPart(offset int64, p *part) error {
	if offset == p.begin.Offset && r.Missing > 0 {
		r.staged = New()
	}
	if r.staged == nil {
		return nil
	}
	for _, value := range p.records {
		record, err := decode(value)
		if err != nil {
			return err
		}
		r.staged.Apply(offset, record)
	}
	if p.last {
		r.State, r.staged, r.Missing, r.restored = r.staged, nil, 0, true
	}
	return nil
}

// resetSessions deletes all sessions, because any lost record may have changed their packet IDs.
func (r *replayer) resetSessions() {
	r.Dropped = int64(r.Usage.Entries)
	for id, x := range r.Sessions.From("") {
		r.Losses = append(r.Losses, Loss{id, int64(len(x.Entries))})
	}
	for filter, g := range r.Groups.From("") {
		r.Losses = append(r.Losses, Loss{filter, int64(len(g.Entries))})
	}
	for id := range maps.Collect(r.Sessions.From("")) {
		r.Apply(r.next, &Ended{id})
	}
}
