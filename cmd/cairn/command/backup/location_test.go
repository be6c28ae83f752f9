package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestSigningKeyFiles(t *testing.T) {
	dir, c := t.TempDir(), listCommand()
	for i, text := range []string{"\ufefffirst\r\n# a comment that is long enough\r\nshort\r\n the-second-key-0123456789 \r\n", "third\n"} {
		file := filepath.Join(dir, string(rune('a'+i)))
		os.WriteFile(file, []byte(text), 0o600)
		c.Flags().Set("signing-key-file", file)
	}
	r, err := repositoryOf(c, dir)
	if err != nil || r.SigningKey == "" || !slices.Equal(r.MoreSigningKeys, []string{"first", "the-second-key-0123456789", "third"}) {
		t.Errorf("got %+v (%v)", r, err)
	}
}

func TestDescribeRuns(t *testing.T) {
	for want, numbers := range map[string][]int64{"run 3": {3, 3}, "runs 1-3, 7, 9-10": {10, 9, 7, 3, 2, 1}} {
		if got := describeRuns(numbers); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
