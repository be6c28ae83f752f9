package doctor

import (
	"net"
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

func TestFailingLogins(t *testing.T) {
	var d diagnosis
	for _, count := range []int{loginFailuresMany - 1, loginFailuresMany} {
		d.loginFailures(LoginFailures{count, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7}, &net.TCPAddr{Port: 9092}, "a reason"})
	}
	if want := "10 logins have failed, most recently from 192.0.2.1:7 to :9092, where a reason"; len(d.found) != 1 || !strings.Contains(d.found[0].Text, want) {
		t.Errorf("%v, want %q", d.found, want)
	}
}
