package recordfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func randomText(random *rand.Rand, pieces ...string) (text string) {
	for range random.IntN(7) {
		text += pieces[random.IntN(len(pieces))]
	}
	return text
}

func TestShortcutsAgreeWithTheGeneralCode(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		cell := randomText(random, "0", "1", "7", "123", "000", ".", ".", ",", "-", "+", "e", " ", "'", "−", "\u00a0", "x", ":")
		for _, decimal := range ".," {
			got, ok := parseNumber(cell, decimal)
			if want, wantOK := convertNumber(cell, decimal); got != want || ok != wantOK {
				t.Fatalf("%q with %c: got %q, want %q", cell, decimal, got, want)
			}
		}
		text := randomText(random, "a", "é", "<", `"`, `\`, "\n", "\x00", "\x7f", "\xff", "\u2028", "😀")
		var want strings.Builder
		encoder := json.NewEncoder(&want)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(text); err != nil || string(appendQuoted([]byte("x"), text))+"\n" != "x"+want.String() {
			t.Fatalf("%q is quoted as %s", text, appendQuoted(nil, text))
		}
	}
}

func TestACellGivesTheKeyThatItsFieldWouldGive(t *testing.T) {
	const file = "text;number;flag\n\"a\"\"é\";1,50;TRUE\nnull;-7;false\n"
	for _, name := range []string{"text", "number", "flag"} {
		f, err := Open("a.csv", strings.NewReader(file), int64(len(file)), Options{KeyField: name})
		if err == nil {
			err = f.Each(nil, func(got Record) error {
				return withKeyField(name, func(want Record) error {
					if !bytes.Equal(got.Key, want.Key) {
						t.Errorf("%s: got the key %q, want %q", name, got.Key, want.Key)
					}
					return nil
				})(Record{Value: got.Value})
			})
		}
		if err != nil {
			t.Error(err)
		}
	}
}

// BenchmarkImportCSV makes the three passes of an import: detect the types, check, and produce.
func BenchmarkImportCSV(b *testing.B) {
	const rows = 50_000
	file := []byte("time,sensor,temperature,humidity,open,note\n")
	for i := range rows {
		file = fmt.Appendf(file, "2026-03-14T08:%02d:%02dZ,sensor-%d,%d.%d,%d,true,\"kiln, north\"\n", i/60%60, i%60, i%100, i%40, i%10, i%100)
	}
	for _, key := range []string{"", "sensor"} {
		b.Run("key="+key, func(b *testing.B) {
			for b.Loop() {
				f, err := Open("a.csv", bytes.NewReader(file), int64(len(file)), Options{KeyField: key})
				for pass := 0; pass < 2 && err == nil; pass++ {
					err = f.Each(nil, func(Record) error { return nil })
				}
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
		})
	}
}
