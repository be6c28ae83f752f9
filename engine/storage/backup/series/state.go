package series

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"cairn/engine/storage/backup/objects"
	"cairn/engine/storage/hold"
)

var seriesName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[0-9]{8}-[a-z2-7]{8}$`) })

const dayLayout = "20060102"

// dayOf returns the day on which a series began, in dayLayout.
func dayOf(series string) string { return series[:len(dayLayout)] }

// ErrDiverged means that a store does not hold what a State describes, so the series cannot continue.
var ErrDiverged = errors.New("the target does not match the previous backup")

// State is what a site must remember to continue a series, because it need not be able to read the
// store. Every object that it refers to is durable.
type State struct {
	Series string `json:"series"`
	// Next is the number of the next run, and Bytes is what earlier attempts have stored for that run.
	Next  int64 `json:"next"`
	Bytes int64 `json:"bytes,omitempty"`
	// Sweeps makes each sweep change the state, so that saving it detects another writer.
	Sweeps int64 `json:"sweeps,omitempty"`
	// Newest is the name of the newest index or manifest.
	Newest    string           `json:"newest,omitempty"`
	Positions map[Key]Position `json:"positions,omitempty"`

	// Metadata has the packs of the newest metadata, by the digest of their parts. The newest manifest
	// lists each of them, or they are newer than it, so pruning spares them.
	Metadata map[string]Ref `json:"metadata,omitempty"`
	// PartBytes is the average size of those parts.
	PartBytes int `json:"part_bytes,omitempty"`
	// Indexes counts the indexes since the last merge, and Credit is what merges may still upload.
	Indexes int   `json:"indexes,omitempty"`
	Credit  int64 `json:"credit,omitempty"`
}

// Position says how far a partition is stored.
type Position struct {
	// The records from Start to Offset are final. Offset is at most the last stable offset.
	Start  int64 `json:"start,omitempty"`
	Offset int64 `json:"offset,omitempty"`
	// Epoch is the leader epoch of the last batch before Offset.
	Epoch int32 `json:"epoch,omitempty"`
	Index Ref   `json:"index,omitempty"`
	// Bytes is what has been stored since the partition was last copied from its start.
	Bytes     int64 `json:"bytes,omitempty"`
	Compacted bool  `json:"compacted,omitempty"`
	// Trimmed means that Start may be that of a leader which had deleted records for local space.
	Trimmed bool `json:"trimmed,omitempty"`
	// Copy is the run in which the chain of links began, or 0 if that is unknown.
	Copy int64 `json:"copy,omitempty"`
	// Links counts the links that a merge would replace, and Mark is the position before them.
	Links int  `json:"links,omitempty"`
	Mark  Mark `json:"mark,omitzero"`
}

// NewState begins a series.
func NewState(now time.Time) *State {
	return &State{Series: now.UTC().Format(dayLayout) + "-" + strings.ToLower(rand.Text()[:8]), Next: 1}
}

// DecodeState reverses Encode.
func DecodeState(data []byte) (*State, error) {
	s := new(State)
	return s, decode(data, s)
}

// Encode returns the state in a compact form.
func (s *State) Encode() ([]byte, error) { return encode(s) }

// Held returns the positions in the form of a retention hold.
func (s *State) Held() (all []hold.Position) {
	for key, p := range s.Positions {
		id, index := key.split()
		at := hold.Position{Partition: hold.Partition{Index: int32(index)}, Offset: p.Offset}
		copy(at.TopicID[:], id)
		all = append(all, at)
	}
	return all
}

// Check fails if the store is unreachable. The error wraps ErrDiverged if the store was emptied or
// replaced, or if it is ahead of the state, as after a cold restore. A store that denies reads passes.
func (s *State) Check(ctx context.Context, store objects.Store) error {
	switch err := store.Probe(ctx, manifestName(s.Series, s.Next)); {
	case err == nil, errors.Is(err, objects.ErrArchived):
		return fmt.Errorf("%w: it already has run %d of series %s", ErrDiverged, s.Next, s.Series)
	case !errors.Is(err, objects.ErrMissing) && !errors.Is(err, objects.ErrDenied):
		return err
	}
	return s.checkNewest(ctx, store)
}

func (s *State) checkNewest(ctx context.Context, store objects.Store) error {
	if s.Newest == "" {
		return nil
	}
	switch err := store.Probe(ctx, s.Newest); {
	case errors.Is(err, objects.ErrMissing):
		return fmt.Errorf("%w: it lacks %s", ErrDiverged, s.Newest)
	case errors.Is(err, objects.ErrDenied), errors.Is(err, objects.ErrArchived): // Confirm reports these
		return nil
	default:
		return err
	}
}
