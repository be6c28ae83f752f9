package orders

import (
	"context"
	"errors"
	"testing"

	"cairn/engine/api/fleet/order"
	"cairn/engine/services/fleet/trial"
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

// A link order may overtake an order that fails, but never runs beside the retry of that order.
func TestALinkOrderAndARetryTakeTurns(t *testing.T) {
	for _, failing := range []string{order.Apply, order.Update, order.Rotate} {
		checking := trial.State{Phase: trial.Checking}
		r := Runner{
			stored:  map[string]record{failing: {Serial: 1, State: checking}, order.Link: {Serial: 2, State: checking}},
			stalled: map[string]bool{}, hasTurn: map[string]bool{},
		}
		if r.takeTurn(order.Link, false) == "" {
			t.Errorf("the link order overtakes a %s order that has not failed", failing)
		}
		r.stalled[failing] = true
		for _, kinds := range [][2]string{{failing, order.Link}, {order.Link, failing}} {
			if blocker := r.takeTurn(kinds[0], false); blocker != "" {
				t.Errorf("%v: the first order waits: %s", kinds, blocker)
			}
			if r.takeTurn(kinds[1], false) == "" {
				t.Errorf("%v run at the same time", kinds)
			}
			r.endTurn(kinds[0])
		}
	}
}

func TestOnlyASuccessOrANewOrderResetsTheBackoff(t *testing.T) {
	failure, pace := errors.New("timeout"), pacing{retry: pollInterval}
	for i, c := range []struct {
		serial  int64
		err     error
		seconds float64
	}{
		{7, failure, 2}, {7, failure, 4}, {7, errBlocked, 1}, {7, errBlocked, 1}, {7, failure, 8},
		{7, nil, 1}, {7, failure, 2}, {7, failure, 4}, {8, errBlocked, 1}, {8, failure, 2},
	} {
		if delay := pace.delayAfter(c.serial, c.err); delay.Seconds() != c.seconds {
			t.Errorf("attempt %d (%v): the delay is %v", i, c.err, delay)
		}
	}
}
