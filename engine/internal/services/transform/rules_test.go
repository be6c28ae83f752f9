package transform

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// Whatever the batches and the signals, exactly the records that crash the child are skipped.
func TestSuspectsSkipOnlyGuiltyRecords(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		const end = 60
		var guilty, skipped []int64
		for offset := range int64(end) {
			if random.IntN(10) == 0 {
				guilty = append(guilty, offset)
			}
		}
		s, signals, committed := suspects{}, killsMax-1, int64(0)
		for sessions := 0; committed < end; sessions++ {
			if sessions > 4*end {
				t.Fatalf("seed %d: no progress after offset %d", seed, committed)
			}
			var pending []int64
			for next := committed; next < end; {
				alone, reason := s.judge(0, next)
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
				} else if slices.ContainsFunc(guilty, func(g int64) bool { return next <= g && g <= last }) {
					s.crashed(0, next, last, "too slow", false)
					break
				}
				if next = last + 1; next == end || random.IntN(3) == 0 {
					committed, skipped, pending = next, append(skipped, pending...), nil
					s.committed(0, committed)
				}
			}
		}
		if !slices.Equal(skipped, guilty) || len(s) != 0 {
			t.Fatalf("seed %d: skipped %v, want %v; %d partitions are still suspected", seed, skipped, guilty, len(s))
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
