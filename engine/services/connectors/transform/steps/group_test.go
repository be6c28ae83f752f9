package steps

import (
	"encoding/hex"
	"maps"
	"strings"
	"testing"
)

func twoPartitions(t *testing.T, text string, keysMove bool) (a, b *Pipeline) {
	a = start(t, text, Env{})
	a.env.Group.KeysMove = keysMove
	return a, start(t, text, Env{Group: a.env.Group, Partition: 1})
}

func TestStateFollowsItsKey(t *testing.T) {
	text := file(`type = "anomaly"; field = "v"; warmup = 3`, `type = "window"; size = "10s"; fields = "anomaly"`, `type = "jq"; expr = '[.count, .anomaly.sum]'`)
	a, b := twoPartitions(t, text, true)
	left, arrived := stored{}, stored{}
	for i, p := range []*Pipeline{a, b, a} { // one producer learns of the new partition later
		process(p, at("k", int64(i))...)
		left.commit(a)
	}
	expect(t, process(b, record("k", 4000, `{"v":9}`), at("k", 10)[0]), "[4,1]")
	left.commit(a)
	if arrived.commit(b); len(left) != 0 || arrived.restart(t, text).env.Group.Checksum() != a.env.Group.Checksum() {
		t.Errorf("the old partition keeps %q, or the checksums differ", left)
	}
}

func TestKeyInTwoPartitionsIsSplitRatherThanLate(t *testing.T) {
	for _, keysMove := range []bool{false, true} {
		a, b := twoPartitions(t, windowsOf(60), keysMove)
		process(a, at("k", steady(morning, 10, 50)...)...)
		if r, _ := b.Process(t.Context(), at("k", steady(morning, 10, 50)...)); r.Counts.Harm != (Harm{Split: 1}) {
			t.Errorf("with KeysMove %v, the harm is %+v", keysMove, r.Counts.Harm)
		}
	}
}

func TestChecksumRevealsAMissingOrOutdatedEntry(t *testing.T) {
	p, state := start(t, windowsOf(60), Env{}), stored{}
	process(p, at("a", 1)...)
	state.commit(p)
	earlier := maps.Clone(state)
	process(p, at("a", 2)[0], at("b", 2)[0])
	state.commit(p)
	for key := range state {
		damaged := maps.Clone(state)
		if damaged[key] = earlier[key]; damaged.restart(t, windowsOf(60)).env.Group.Checksum() == p.env.Group.Checksum() {
			t.Errorf("the loss of %q goes unnoticed", key)
		}
	}
	if edited := state.restart(t, windowsOf(10)).env.Group; edited.Checksum() != p.env.Group.Checksum() || edited.Obsolete() != 3 {
		t.Errorf("an edit changes the checksum, or discards %d records instead of 3", edited.Obsolete())
	}
}

// Release 3a362fa has written this entry for the records below.
func TestReleasedStateIsReadAndWritten(t *testing.T) {
	key, _ := hex.DecodeString("9608930ab36e63fd6b6b")
	value, _ := hex.DecodeString("01030000000000000000fc5beb9c0100000000000000000000010000000000000000fc5beb9c010000020000000000000010235ceb9c010000")
	released, state, p := stored{string(key): value}, stored{}, start(t, windowsOf(60), Env{})
	process(p, at("k", steady(morning-10, 10, 3)...)...)
	state.commit(p)
	maps.DeleteFunc(state, func(key string, _ []byte) bool { return strings.HasPrefix(key, extensionPrefix) })
	if len(state) != 1 || string(state[string(key)]) != string(value) {
		t.Errorf("the state is %x", state)
	}
	p = released.restart(t, windowsOf(60))
	expect(t, process(p, at("k", morning-5, morning+12*hour, morning+20, morning+60)...), "k 1773475200 3")
}
