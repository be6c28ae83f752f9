package catalog

import (
	"math/rand/v2"
	"testing"
)

func TestAReplicaDistrustsTheElectionsThatItHasMissed(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var elections []Unproven
		state, growing := PartitionState{Leader: 1}, seed%2 == 0
		for i := range int32(1 + random.IntN(7)) {
			e := Unproven{Epoch: 2 * (i + 1), Offset: random.Int64N(4), LastEpoch: random.Int32N(2), Compared: random.IntN(3) > 0}
			if growing {
				e.Offset = int64(i)
			}
			elections, state.Unproven = append(elections, e), state.Unproven.With(e)
			var err error
			if state, err = decodeState(EncodeState(state)); err != nil {
				t.Fatal(err)
			}
		}
		if u := state.Unproven.Later; u != nil && u.Later != nil && u.Later.Later != nil {
			t.Fatalf("seed %d: more than three marks", seed)
		}
		want := elections[len(elections)-1]
		for i := len(elections) - 1; i >= 0; i-- {
			e := elections[i]
			want.Offset, want.LastEpoch, want.Compared = min(want.Offset, e.Offset), min(want.LastEpoch, e.LastEpoch), want.Compared && e.Compared
			for _, lastEpoch := range []int32{e.Epoch - 2, e.Epoch - 1} {
				got := state.Unproven.For(lastEpoch)
				got.After, got.Later = 0, nil
				safe := got.Epoch == want.Epoch && got.Offset <= want.Offset && got.LastEpoch <= want.LastEpoch && (want.Compared || !got.Compared)
				if exact := i == 0 || (growing && i >= len(elections)-2); !safe || (exact && got != want) {
					t.Fatalf("seed %d: %+v for the epoch %d gives %+v, want %+v", seed, elections, lastEpoch, got, want)
				}
			}
		}
	}
}
