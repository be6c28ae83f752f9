package doctor

import (
	"fmt"
	"net"
	"time"
)

// Clients log in faster than the node's CPU can serve them, and have waited for 5 seconds or more.
// Grade: note.
const codeLoginsDelayed Code = "logins-delayed"

// Ten or more logins have failed, less than ten minutes apart: for wrong credentials, in the TLS
// handshake, or because the client stopped responding. Grade: note.
const codeLoginsFailing Code = "logins-failing"

// loginFailuresMany is more than a person's typing errors.
const loginFailuresMany = 10

// loginWaitLong is half the time after which most clients give up a connection attempt.
const loginWaitLong = 5 * time.Second

// Logins describes the clients that wait for a node's CPU budget for logins.
type Logins struct {
	Waiting, WaitingMax int
	LongestWait         time.Duration // now, or within about the last minute
	Failures            LoginFailures
}

// LoginFailures describes a series of failed logins, and the latest of them.
type LoginFailures struct {
	Count            int
	Client, Listener net.Addr
	Reason           string
}

// logins is only a note, because a queue is expected after a power cut, and ends by itself.
func (d *diagnosis) logins(l Logins) {
	d.loginFailures(l.Failures)
	if l.LongestWait < loginWaitLong {
		return
	}
	queue := fmt.Sprintf("waiting now: %d", l.Waiting)
	if l.Waiting >= l.WaitingMax {
		queue = fmt.Sprintf("the queue of %d is full", l.WaitingMax)
	}
	d.addf(Note, codeLoginsDelayed, about(d.node), "clients have waited up to %v to log in (%s), which is normal after many have reconnected at once: "+
		"if it lasts, look in the log for clients that fail to log in, make clients reuse their connections, or give cairn more CPU time",
		l.LongestWait.Round(time.Second), queue)
}

// loginFailures is only a note, because any host that reaches a port can cause it.
func (d *diagnosis) loginFailures(f LoginFailures) {
	if f.Count >= loginFailuresMany {
		d.addf(Note, codeLoginsFailing, about(d.node), "%d logins have failed, most recently from %v to %v, where %s: "+
			"check that client's password, certificates and network link; the node's log has details", f.Count, f.Client, f.Listener, f.Reason)
	}
}
