package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestDelayedLogins(t *testing.T) {
	for logins, want := range map[Logins]string{
		{}: "",
		{Waiting: 512, WaitingMax: 512, LongestWait: time.Second}:     "",
		{Waiting: 7, WaitingMax: 512, LongestWait: 9 * time.Second}:   "up to 9s to log in (waiting now: 7)",
		{Waiting: 512, WaitingMax: 512, LongestWait: 9 * time.Second}: "the queue of 512 is full",
	} {
		var d diagnosis
		if d.logins(logins); (len(d.found) == 0) != (want == "") || want != "" && !strings.Contains(d.found[0].Text, want) {
			t.Errorf("%+v: %v, want %q", logins, d.found, want)
		}
	}
}
