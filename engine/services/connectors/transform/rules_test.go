package transform

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/host"
)

// Whatever the batches and the signals, exactly the records that crash the child are skipped.
func TestSuspectsSkipOnlyFaultyRecords(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		const end = 60
		var faulty, skipped []int64
		for offset := range int64(end) {
			if random.IntN(10) == 0 {
				faulty = append(faulty, offset)
			}
		}
		s, signals, committed := suspects{}, killsMax-1, int64(0)
		for sessions := 0; committed < end; sessions++ {
			if sessions > 4*end {
				t.Fatalf("seed %d: no progress after offset %d", seed, committed)
			}
			var pending []int64
			for next := committed; next < end; {
				alone, reason := s.lookup(0, next)
				last := next
				if !alone {
					last = min(next+random.Int64N(16), end-1)
				}
				if reason != "" {
					pending = append(pending, next)
				} else if signals > 0 && random.IntN(4) == 0 {
					s.crashed(0, next, last, "killed", true)
					signals--
					break
				} else if slices.ContainsFunc(faulty, func(g int64) bool { return next <= g && g <= last }) {
					if first, _ := slices.BinarySearch(faulty, next); random.IntN(2) == 0 {
						s.skip(0, faulty[first], "endless loop")
					} else {
						s.crashed(0, next, last, "too slow", false)
					}
					break
				}
				if next = last + 1; next == end || random.IntN(3) == 0 {
					committed, skipped, pending = next, append(skipped, pending...), nil
					s.committed(0, committed)
				}
			}
		}
		if !slices.Equal(skipped, faulty) || len(s) != 0 {
			t.Fatalf("seed %d: skipped %v, want %v; %d partitions are still suspected", seed, skipped, faulty, len(s))
		}
	}
}

// The oracle is the transitive closure of the accepted transforms.
func TestCyclesAreRefused(t *testing.T) {
	const topics = 8
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var accepted []Spec
		var reaches [topics][topics]bool
		for i := range topics {
			reaches[i][i] = true
		}
		for range 12 {
			from, to, dead := random.IntN(topics), random.IntN(topics), random.IntN(topics)
			s := Spec{From: strconv.Itoa(from), To: strconv.Itoa(to), DeadLetters: strconv.Itoa(dead)}
			err := s.checkCycle(accepted)
			if want := reaches[to][from] || reaches[dead][from]; (err != nil) != want {
				t.Fatalf("seed %d: %+v after %+v gives %v", seed, s, accepted, err)
			}
			if err != nil {
				continue
			}
			accepted = append(accepted, s)
			for a := range topics {
				for b := range topics {
					reaches[a][b] = reaches[a][b] || reaches[a][from] && (reaches[to][b] || reaches[dead][b])
				}
			}
		}
	}
}

func TestEntryKeys(t *testing.T) {
	for _, want := range []int32{0, 127, 128, 1 << 20} {
		if partition, key, ok := parseEntryKey(entryKey(want, []byte("\x00k"))); !ok || partition != want || string(key) != "\x00k" {
			t.Errorf("partition %d becomes %d with the key %q", want, partition, key)
		}
	}
	for _, stored := range []string{"", "\x00", "\x00\x80", checkpointKey} {
		if _, _, ok := parseEntryKey([]byte(stored)); ok {
			t.Errorf("%q is taken for an entry", stored)
		}
	}
}

func TestBatchSizeSettles(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name                          string
		perRecord, perRequest, perRow time.Duration
		rowsMax, wantLeast, wantMost  int
	}{
		{"fast steps", ms / 100, 0, 0, 64, 512, 512},
		{"slow steps", 20 * ms, 0, 0, 64, 6, 12},
		{"a distant server", ms / 100, 300 * ms, 0, 64, 512, 512},
		{"a slow model", 0, 0, 200 * ms, 64, 12, 25},
		{"one record a request", 0, time.Second, 0, 1, 3, 7},
	} {
		size := 1
		for range 20 {
			request := c.perRequest + time.Duration(min(size, c.rowsMax))*c.perRow
			waited := request * time.Duration((size+c.rowsMax-1)/c.rowsMax)
			size = cost{waited + time.Duration(size)*c.perRecord, waited, request.Seconds() / 10}.nextSize(size, size)
		}
		if size < c.wantLeast || size > c.wantMost {
			t.Errorf("%s: a batch has %d records, want %d to %d", c.name, size, c.wantLeast, c.wantMost)
		}
	}
}

func TestUsersCannotLockOutAdmins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, user, admin := newPool(2), &Caller{}, &Caller{Admin: true}
		release, first := p.acquire(t.Context(), user)
		_, second := p.acquire(t.Context(), user)
		_, reserved := p.acquire(t.Context(), admin)
		_, third := p.acquire(t.Context(), admin)
		release()
		if _, again := p.acquire(t.Context(), user); errors.Join(first, reserved, again) != nil || !errors.Is(second, host.ErrBusy) || !errors.Is(third, host.ErrBusy) {
			t.Errorf("users get %v, %v and %v; admins get %v and %v", first, second, again, reserved, third)
		}
	})

	n, preempted := NewNode(limits.TransformOf(limits.Limits{}), Deps{}), 0
	enter := func(admin bool) bool {
		_, err := n.enter(&status{}, slot{admin, func(error) { preempted++ }})
		return err == nil
	}
	got := []bool{enter(false), enter(true), enter(false), enter(true), enter(false), enter(true), enter(true), enter(true)}
	if !slices.Equal(got, []bool{true, true, true, true, false, true, true, false}) || preempted != 2 || len(n.running) != 4 {
		t.Errorf("the tasks enter as %v; %d are preempted, and %d run", got, preempted, len(n.running))
	}
}
