package sockio

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestAcknowledged(t *testing.T) {
	for name, c := range map[string]struct {
		info unix.TCPInfo
		want bool
	}{
		"everything was acknowledged long ago":    {unix.TCPInfo{Last_ack_recv: 900}, true},
		"a later message is in flight":            {unix.TCPInfo{Unacked: 1, Last_ack_recv: 40}, true},
		"the probe is in flight":                  {unix.TCPInfo{Unacked: 1, Last_ack_recv: 130}, false},
		"the probe cannot leave this machine":     {unix.TCPInfo{Notsent_bytes: 4, Last_ack_recv: 130}, false},
		"only the peer's retransmissions get out": {unix.TCPInfo{Unacked: 2, Retransmits: 1, Last_ack_recv: 10}, false},
	} {
		if got := acknowledged(&c.info, 125*time.Millisecond); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
