package properties

import (
	"strings"
	"testing"
)

func TestEncodings(t *testing.T) {
	for file, want := range map[string]string{"a=\xe9\x80": "é\u0080", "\ufeffa=é": "é", "\xff\xfea\x00=\x00\xe9\x00": "é"} {
		if got, err := Parse([]byte(file)); err != nil || got["a"] != want {
			t.Errorf("%q: got %q, %v", file, got, err)
		}
	}
	if got, err := Parse([]byte("a\x00=\x001\x00")); err == nil || !strings.Contains(err.Error(), "UTF-16") {
		t.Errorf("UTF-16 without a byte order mark: got %q, %v", got, err)
	}
}
