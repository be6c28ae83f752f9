package plural

import "testing"

func TestCount(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "record", "0 records"},
		{1, "record", "1 record"},
		{2, "ACL", "2 ACLs"},
		{2, "batch", "2 batches"},
		{2, "index", "2 indexes"},
		{2, "address", "2 addresses"},
		{1, "log directory", "1 log directory"},
		{2, "log directory", "2 log directories"},
		{2, "key", "2 keys"},
	} {
		if got := Count(c.n, c.noun); got != c.want {
			t.Errorf("Count(%d, %q) = %q, want %q", c.n, c.noun, got, c.want)
		}
	}
}
