package series

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"
)

func TestRunsOfAnotherSigningKey(t *testing.T) {
	m, ctx := modelWithRuns(t, 4), t.Context()
	series := must(DecodeState(m.saved)).Series
	for _, number := range []int64{1, 2} {
		m.store.objects[manifestName(series, number)] = must(encodeManifest(must(m.manifest(ctx, series, number)), "earlier"))
	}
	if _, err := m.Find(ctx, 2, time.Time{}); !errors.Is(err, ErrOtherKey) || isDamage(err) {
		t.Errorf("selecting such a run gives %v", err)
	}
	if p, err := m.Prune(ctx, 1, 100*time.Hour, false); p.Runs > 0 || !errors.Is(err, ErrOtherKey) {
		t.Errorf("pruning deletes %d runs whose time it cannot trust (%v)", p.Runs, err)
	}
	var mu sync.Mutex
	var others []int64
	m.OnOtherKey = func(_ string, number int64) {
		mu.Lock()
		defer mu.Unlock()
		others = append(others, number)
	}
	for _, c := range []struct {
		more []string
		want []int64
	}{{[]string{""}, []int64{1, 2}}, {[]string{"unused", "earlier"}, nil}} {
		m.SigningKeys, others = append([]string{"key"}, c.more...), nil
		v := must(m.Verify(ctx, false, quiet))
		if slices.Sort(others); len(v.Damage) > 0 || v.Runs != 4 || !slices.Equal(slices.Compact(others), c.want) {
			t.Errorf("with %q: %+v, and another key has signed %v", c.more, v, others)
		}
	}
}

func TestEachKeyOfAConnectorVerifiesItsRuns(t *testing.T) {
	keys := SplitSigningKeys("own\n" + NewSigningKey() + NewSigningKey())
	if len(keys) != 3 || keys[0] != "own" || keys[1] == keys[2] {
		t.Fatalf("the keys are %q", keys)
	}
	signed := must(encodeManifest(&manifest{Run: Run{Number: 1}}, keys...))
	unsigned := must(encodeManifest(&manifest{Run: Run{Number: 1, Signed: true}}))
	for i, key := range keys {
		if m, err := decodeManifest(signed, key); err != nil || m.Number != 1 {
			t.Errorf("key %d: %v", i, err)
		}
		if _, err := decodeManifest(unsigned, key); !errors.Is(err, ErrOtherKey) {
			t.Errorf("key %d, without a signature: %v", i, err)
		}
	}
	if _, err := decodeManifest(signed, NewSigningKey()); !errors.Is(err, ErrOtherKey) {
		t.Errorf("another key: %v", err)
	}
}
