package recordfile

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/transform"

	"cairn/engine/format/charset"
)

// chunkings returns readers that divide a text in different ways.
func chunkings(text string) []io.Reader {
	half := len(text) / 2
	return []io.Reader{
		strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text)),
		io.MultiReader(strings.NewReader(text[:half]), strings.NewReader(text[half:])),
	}
}

func TestTheEncodingIsCheckedAlikeInAnyChunks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		text := randomText(random, "a", "\n", "\n", "é", "€", "😀", "\ufffd", "\x00", "\xff", "\xe2\x82", "\xf0")
		for _, name := range []string{charset.Auto, charset.UTF8, "windows-1252"} {
			c, err := charset.Lookup(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range chunkings(text) {
				if got, want := checkDecoded(r, c), checkRunes([]byte(text), 1, c); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%q in %s: got %v, want %v", text, name, got, want)
				}
			}
		}
	}
}

func TestLineEndsAreReplacedAlikeInAnyChunks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		text := randomText(random, "a", "\r", "\n", "\r\n", strings.Repeat("b", 4095))
		crlf := strings.ReplaceAll(text, "\r\n", "\n")
		for loneCR, want := range map[bool]string{false: crlf, true: strings.ReplaceAll(crlf, "\r", "\n")} {
			for _, r := range chunkings(text) {
				if got, err := io.ReadAll(transform.NewReader(r, lineEnds{loneCR: loneCR})); err != nil || string(got) != want {
					t.Fatalf("%q: got %q and %v, want %q", text, got, err, want)
				}
			}
		}
	}
}
