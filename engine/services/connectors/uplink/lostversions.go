package uplink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/servicekit/lookup"
	"cairn/engine/services/connect/delivery"
)

// A restored registry skips IDs, but its version numbers continue from the backup. A copy of its
// topic would thus replace the versions that only the target still has. Their IDs would be lost
// there, and each schema that references one of them would get a new meaning.

var errLostVersion = errors.New("the copy could overwrite it")

// formerVersions has the target's versions that this cluster has sent before a restore, until the
// restored registry is known to have them too.
type formerVersions struct {
	next  int64 // the offset up to which the target was read
	done  bool
	byKey map[string]lookup.Version
}

// observe takes the target's next record. former has the IDs of this cluster before its restores.
func (f *formerVersions) observe(r *delivery.Record, former []string) {
	delete(f.byKey, string(r.Key))
	var v lookup.Version
	if isSchemaRecord(r) && slices.Contains(former, copiedFrom(r)) && json.Unmarshal(r.Value, &v) == nil {
		if f.byKey == nil {
			f.byKey = map[string]lookup.Version{}
		}
		f.byKey[string(r.Key)] = v
	}
}

// check returns errLostVersion for the first version that a restore has lost.
func (f *formerVersions) check(ctx context.Context, registry lookup.Reader) error {
	byID := func(a, b string) int { return cmp.Compare(f.byKey[a].ID, f.byKey[b].ID) }
	for _, key := range slices.SortedFunc(maps.Keys(f.byKey), byID) {
		want := f.byKey[key]
		_, have, err := registry.ByVersion(ctx, want.Subject, want.Version)
		replaced := err == nil && have.ID != want.ID
		if errors.Is(err, lookup.ErrNotFound) { // it was lost or deleted
			_, err = registry.ByID(ctx, want.ID)
		}
		switch {
		case replaced:
			return lostVersionError(want, fmt.Sprintf("that number now has ID %d here, so import ID %[1]d again as a version that neither cluster has, "+
				"delete version %d here, also with --permanent, and then import the lost version", have.ID, want.Version))
		case errors.Is(err, lookup.ErrLost):
			return lostVersionError(want, "import that version here")
		case err != nil && !errors.Is(err, lookup.ErrNotFound) && !errors.Is(err, lookup.ErrRefused):
			return fmt.Errorf("read this cluster's schemas: %w", err)
		}
		delete(f.byKey, key)
	}
	return nil
}

func lostVersionError(lost lookup.Version, advice string) error {
	return fmt.Errorf("the target has version %d of subject %.300q with ID %d, which the restore has lost, and %w; "+
		"%s with its ID and number, or translate the IDs instead", lost.Version, lost.Subject, lost.ID, errLostVersion, advice)
}

// guard refuses to copy a restored registry while the target has versions that it lacks. read
// extends a range to the end of the target.
func (f *formerVersions) guard(ctx context.Context, registry lookup.Reader, former []string, read func(*copies) error) error {
	if !f.done {
		c := copies{next: f.next, only: func(record *delivery.Record) bool {
			f.observe(record, former)
			return false
		}}
		err := read(&c)
		if f.next, f.done = c.next, err == nil; err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	return f.check(ctx, registry)
}
