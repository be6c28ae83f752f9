package translate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/format/schemafmt"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/services/connect/task"
)

// The target's registry has lost a schema that a connector had translated to, through a permanent
// deletion or a restore. The records that were delivered with its ID cannot be decoded. Grade: bad.
const codeSchemaLost task.Code = "link-schema-lost"

const (
	// resolveInterval is how often the schemas of a translation are compared. In between, one small
	// request confirms that the target still has the ID.
	resolveInterval = time.Minute
	// confirmFactor keeps confirmations below a tenth of a link's time.
	confirmFactor = 10
)

// translation is the target's name for a use.
type translation struct {
	schemafmt.Ref
	id, version int32
	subject     string
	// A fetch after these times needs a confirmation, or a new resolution.
	confirmAt, resolveAt time.Time
}

// Forget makes the translator resolve all schemas again.
func (t *Translator) Forget() {
	for _, to := range t.translated {
		to.confirmAt, to.resolveAt = time.Time{}, time.Time{}
	}
}

// renew confirms the cached translation of a use, or else resolves it.
func (t *Translator) renew(ctx context.Context, u use) (*translation, verdict, error) {
	old := t.translated[u]
	if old != nil && t.fetchedAt.Before(old.resolveAt) && t.confirm(ctx, old) {
		return old, 0, nil
	}
	to, v, err := t.resolve(ctx, u)
	if err != nil || v != 0 {
		return nil, v, err
	}
	if old != nil && old.Ref != to.Ref {
		if _, err := t.target.Uses(ctx, old.id); errors.Is(err, lookup.ErrNotFound) {
			t.incident(task.Incident{Code: codeSchemaLost, Effect: task.Gap, Text: fmt.Sprintf(
				"the target's registry has lost schema %d of subject %.300q, and new records have schema %d; to decode the earlier ones, import it with its old ID",
				old.id, old.subject, to.id)})
		}
	}
	to.confirmAt, to.resolveAt = time.Now().Add(t.trustTime), time.Now().Add(resolveInterval)
	t.translated[u] = to
	return to, 0, nil
}

// confirm reports whether the target still has a translation's version.
func (t *Translator) confirm(ctx context.Context, to *translation) bool {
	began := time.Now()
	versions, err := t.target.Uses(ctx, to.id)
	if err != nil || !slices.ContainsFunc(versions, func(v lookup.Version) bool { return v.Subject == to.subject && v.Version == to.version }) {
		return false
	}
	rest := min(time.Since(began)*time.Duration(confirmFactor*len(t.translated)), time.Until(to.resolveAt))
	to.confirmAt = time.Now().Add(max(rest, t.trustTime))
	return true
}
