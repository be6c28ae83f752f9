package recordfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestAQuoteInAnUnquotedCellIsText(t *testing.T) {
	records, _, err := readAll("a.csv", "meter;part;n\r\n=\"0541\";5\" pipe;1\r\n=\"0542\";\"a;\"\"b\";2\r\n", Options{})
	const want = `{"meter":"=\"0541\"","part":"5\" pipe","n":1}` + "\n" + `{"meter":"=\"0542\"","part":"a;\"b","n":2}`
	if got := values(records); err != nil || got != want {
		t.Errorf("%s, %v", got, err)
	}
}

// FuzzQuotes checks that a quote in an unquoted cell is the only difference from strict CSV.
func FuzzQuotes(f *testing.F) {
	for _, seed := range []string{"a,\"b\nc,d\n", "\"a\"b,c\n\"d\"\n", "\"a\"\"\n\", \"b\"\r\n", "\"a\"\rb\"", "\""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		read := func(strict bool) (rows []row, _ error) {
			err := dialect{delimiter: ',', firstLine: 1, strict: strict}.rows(strings.NewReader(text), func(r row) error {
				rows = append(rows, r)
				return nil
			})
			return rows, err
		}
		want, wantErr := read(true)
		got, err := read(false)
		if !strings.Contains(fmt.Sprint(wantErr), "unquoted") && fmt.Sprint(got, err) != fmt.Sprint(want, wantErr) {
			t.Errorf("%q gives %v, %v, want %v, %v", text, got, err, want, wantErr)
		}
	})
}
