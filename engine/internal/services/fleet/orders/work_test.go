package orders

import (
	"context"
	"errors"
	"testing"

	"cairn/engine/api/fleet/order"
	"cairn/engine/internal/services/fleet/trial"
)

func TestOnlyANewerOrderOutsideATrialIsStored(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel() // an attempt to store an order fails before it needs an ensemble
	for _, c := range []struct {
		serial int64
		phase  trial.Phase // of the stored order 7
		stored bool
	}{{8, order.Kept, true}, {8, trial.Checking, true}, {8, trial.Watching, false}, {7, order.Kept, false}, {6, order.Kept, false}} {
		r := Runner{
			stored:  map[string]record{order.Apply: {Serial: 7, State: trial.State{Phase: c.phase}}},
			arrived: map[string]*arrival{order.Apply: {record: record{Serial: c.serial}}},
		}
		if err := r.accept(ended, order.Apply); errors.Is(err, context.Canceled) != c.stored {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
