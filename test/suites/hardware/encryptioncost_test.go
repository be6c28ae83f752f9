//go:build hardware

package hardware

import (
	"strings"
	"testing"
)

func init() { ownPreparations["TestEncryptionCost"] = "test/check/need zstd zstd" }

// The times are those of one busy, emulated CPU, without the waits for other programs on this computer.
func TestEncryptionCost(t *testing.T) {
	for _, c := range [][3]string{
		{"--encrypt=false", "Nehalem", "imported the settings"},
		{"--encrypt", "Nehalem", "adiantum"},
		{"--encrypt", "Westmere", "aes-xts"},
	} {
		s := newShop(t, 1, c[0])
		v := s.machines(1, "-cpu", c[1])[0]
		v.on()
		v.await(c[2])
		v.serves()
		ready := v.Alone()
		run(t, "cairn", "topic", "create", "load", "--partitions", "1", "--address", v.Address)
		file := s.file("records", strings.Repeat(strings.Repeat("x", 999)+"\n", 32000))
		before := v.Alone()
		run(t, "cairn", "produce", "load", "--file", file, "--address", v.Address)
		t.Logf("%s on %s: first ready after %v; 32 MB acknowledged in %v", c[0], c[1], ready, v.Alone()-before)
		cutAll(v)
	}
}
