package orders

import (
	"context"
	"encoding/json"
	"errors"

	"cairn/engine/api/fleet/order"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/trial"
)

// The children of storePath are JSON. KIND is the record of the last order of that kind. While it is
// active, KIND.body is its order.Body and KIND.baseline its trial.Baseline. They are apart because they
// are large, and the record changes with each step.
//
// Backups omit them. A restored cluster has another ID, so no earlier order applies to it.
const (
	storePath      = znode.PathSecret + "/fleet-orders"
	bodySuffix     = ".body"
	baselineSuffix = ".baseline"
)

var errOvertaken = errors.New("another node has worked on the order")

// record is an order's progress. Kinds without a trial go from trial.Checking to a final phase.
type record struct {
	Serial int64  `json:"serial"`
	ID     string `json:"id"`
	// Digest is the SHA-256 of the sealed order.
	Digest string `json:"digest"`
	// Applied is the result of appliedDigest after a site file was kept.
	Applied string `json:"applied,omitempty"`
	trial.State
}

// state returns the value of api.FleetOrder.State.
func (r record) state() string {
	switch r.Phase {
	case trial.Checking:
		return order.Received
	case trial.Applying, trial.Watching, trial.Committing, trial.Reverting:
		return order.Trial
	}
	return string(r.Phase)
}

func (r record) active() bool { return r.Serial != 0 && order.Active(r.state()) }

func (r *record) end(state, cause string) {
	r.State = trial.State{Phase: trial.Phase(state), Cause: cause}
}

type store struct{ *table.Table[[]byte] }

func newStore(env *service.Env) store {
	return store{&table.Table[[]byte]{
		Ensemble: env.Ensemble, Path: storePath, CountMax: 100,
		Encode: func(data []byte) []byte { return data },
		Decode: func(_ string, data []byte) ([]byte, error) { return data, nil },
	}}
}

func recordsIn(rows table.Rows) map[string]record {
	all := map[string]record{}
	for _, kind := range order.Kinds() {
		if r, err := table.DecodeJSON[record](kind, rows[kind].Data); err == nil {
			all[kind] = r
		}
	}
	return all
}

// load decodes a row, if it exists.
func (s store) load(name string, into any) error {
	all, err := s.All()
	if all[name] != nil && json.Unmarshal(all[name], into) != nil { // the error could quote a secret
		return trial.Refuse("the stored order cannot be read")
	}
	return err
}

// replace writes a record if the stored one is still last. attached has further rows, by suffix.
func (s store) replace(ctx context.Context, kind string, last, next record, attached map[string]any) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	return s.Update(ctx, func(rows table.Rows) (table.Change[[]byte], error) {
		return planReplace(rows, kind, last, next, attached)
	})
}

// planReplace returns the change that replace makes to the stored rows, or errOvertaken. The stored
// record may already be next, because a write whose outcome is unknown is planned again.
func planReplace(rows table.Rows, kind string, last, next record, attached map[string]any) (table.Change[[]byte], error) {
	if stored := recordsIn(rows)[kind]; stored != last && stored != next {
		return table.Change[[]byte]{}, errOvertaken
	}
	c := table.Change[[]byte]{Put: map[string][]byte{kind: table.EncodeJSON(next)}}
	if !next.active() {
		c.Delete = []string{kind + bodySuffix, kind + baselineSuffix}
		return c, nil
	}
	for suffix, value := range attached {
		c.Put[kind+suffix] = table.EncodeJSON(value)
	}
	return c, nil
}
