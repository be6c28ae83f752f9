package bitflip

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestOneFlipIsCorrectedAndTwoAreNot(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.Byte(), 1, 300).Draw(t, "data")
		stored := Checksum(want)
		flips := rapid.SliceOfNDistinct(rapid.IntRange(0, 8*len(want)-1), 2, 2, rapid.ID[int]).Draw(t, "bits")
		got := slices.Clone(want)
		if Correct(got, stored) || OneApart(got, want) {
			t.Fatal("intact data counts as flipped")
		}
		if !Correct(got, stored^1<<(flips[0]%32)) || !bytes.Equal(got, want) {
			t.Fatal("a flip in the checksum is not recognised, or changed the data")
		}
		got[flips[0]/8] ^= 1 << (flips[0] % 8)
		twice := slices.Clone(got)
		twice[flips[1]/8] ^= 1 << (flips[1] % 8)
		if !OneApart(got, want) || !Correct(got, stored) || !bytes.Equal(got, want) {
			t.Fatalf("bit %d is not corrected", flips[0])
		}
		if OneApart(twice, want) || Correct(twice, stored) {
			t.Fatalf("bits %v count as one", flips)
		}
	})
}
