package coordination

import (
	"slices"
	"testing"
	"time"

	"cairn/engine/broker/txn"
)

func TestOpenFor(t *testing.T) {
	const now = 1_000_000
	one := func(id string, state txn.State, since time.Duration) *txn.Described {
		return &txn.Described{ID: id, State: state, Timeout: 15 * time.Minute, Started: now - since.Milliseconds()}
	}
	got := openFor([]*txn.Described{
		one("young", txn.Ongoing, 59*time.Second),
		one("a\n\"b\"", txn.Ongoing, time.Minute),
		one("oldest", txn.Ongoing, 10*time.Minute),
		one("ending", txn.PrepareCommit, time.Hour),
		{ID: "empty", State: txn.Empty, Started: -1},
	}, now, time.Minute)
	want := []string{`"oldest" open for 10m0s with timeout 15m0s`, `"a\n\"b\"" open for 1m0s with timeout 15m0s`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
