package txn

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestWhichProducerMayEndATransaction(t *testing.T) {
	const classic = BumpsEpoch - 1
	mapping, fenced, invalid := kerr.InvalidProducerIDMapping, kerr.ProducerFenced, kerr.InvalidTxnState
	for _, c := range []struct {
		state   State
		epoch   int16 // of producer 7, which has replaced producer 6
		request End
		want    *kerr.Error
		writes  bool
	}{
		{Ongoing, 5, End{Version: classic, Producer: 7, Epoch: 5}, nil, true},
		{Ongoing, 5, End{Version: classic, Producer: 6, Epoch: 5}, mapping, false},
		{Ongoing, 5, End{Version: classic, Producer: 7, Epoch: 4}, fenced, false},
		{PrepareAbort, 5, End{Version: classic, Producer: 7, Epoch: 5}, kerr.ConcurrentTransactions, false},
		{CompleteAbort, 5, End{Version: classic, Producer: 7, Epoch: 5}, nil, false},
		{CompleteCommit, 5, End{Version: classic, Producer: 7, Epoch: 5}, invalid, false},
		{Ongoing, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 4}, fenced, false},
		{CompleteAbort, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 5}, nil, true},
		{CompleteAbort, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 5, Commit: true}, nil, false},
		{CompleteAbort, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 4}, nil, false},
		{CompleteAbort, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 4, Commit: true}, fenced, false},
		{CompleteCommit, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 4}, invalid, false},
		{CompleteAbort, 5, End{Version: BumpsEpoch, Producer: 7, Epoch: 3}, fenced, false},
		{CompleteAbort, 0, End{Version: BumpsEpoch, Producer: 6, Epoch: epochLast}, nil, false},
		{CompleteAbort, 1, End{Version: BumpsEpoch, Producer: 6, Epoch: epochLast}, mapping, false},
		{CompleteAbort, 0, End{Version: BumpsEpoch, Producer: 5, Epoch: epochLast}, mapping, false},
		{CompleteAbort, 0, End{Version: BumpsEpoch, Producer: 6, Epoch: epochLast - 1}, mapping, false},
	} {
		x := &transaction{metadata: metadata{producer: 7, previous: 6, epoch: c.epoch, state: c.state, started: noTime}}
		if got := newCoordinator(usual).end(x, &c.request); got != c.want || (x.pending != nil) != c.writes {
			t.Errorf("%+v: got %v, and the change %+v", c, got, x.pending)
		} else if c.writes && c.request.Version == BumpsEpoch && (x.pending.last != c.epoch || x.pending.started == noTime) {
			t.Errorf("%+v: writes %+v", c, x.pending)
		}
	}
}

func TestReplacedProducerIsKnownOnlyInItsLastEpoch(t *testing.T) {
	x := &transaction{metadata: metadata{producer: 7, previous: 6}}
	if !x.knows(7, 0) || !x.knows(6, epochLast) || x.knows(6, epochLast-1) || x.knows(5, epochLast) {
		t.Error("only the first two producers must be known")
	}
}

func TestFencingRaisesTheEpochWithoutOverflow(t *testing.T) {
	for _, c := range []struct {
		version           Version
		epoch, next, last int16
	}{{BumpsEpoch, 5, 6, 5}, {BumpsEpoch - 1, epochLast, math.MaxInt16, noEpoch}, {BumpsEpoch - 1, math.MaxInt16, math.MaxInt16, noEpoch}} {
		x := &transaction{metadata: metadata{epoch: c.epoch, state: Ongoing}}
		if err := newCoordinator(Settings{Version: c.version}).fence(x); err != nil || x.pending.epoch != c.next || x.pending.last != c.last {
			t.Errorf("%+v: got %+v and %v", c, x.pending, err)
		}
	}
}
