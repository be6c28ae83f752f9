package kafkaserver

import (
	"net/netip"
	"testing"
	"time"
)

func TestOnlyLastingRefusalsAreListed(t *testing.T) {
	for name, c := range map[string]struct {
		seconds []int
		listed  bool
	}{
		"a mistyped command": {[]int{0, 1, 2, 4, 8, 15, 30}, false},
		"two commands":       {[]int{0, 1, 2, 120, 121, 122}, false},
		"a retrying client":  {[]int{0, 30, 60}, true},
		"with a later pause": {[]int{0, 30, 60, 300}, true},
	} {
		var r refusedAddresses
		var now time.Duration
		for _, second := range c.seconds {
			now = time.Hour + time.Duration(second)*time.Second
			r.add(now, netip.MustParseAddr("192.0.2.1"))
		}
		if got := r.list(now); (len(got) == 1) != c.listed || r.list(now+remoteRefusalsKept) != nil {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
