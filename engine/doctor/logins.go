package doctor

import (
	"fmt"
	"time"
)

// Clients log in faster than the node's CPU can serve them, and have waited for 5 seconds or more.
const codeLoginsDelayed Code = "logins-delayed"

// loginWaitLong is half the time after which most clients give up a connection attempt.
const loginWaitLong = 5 * time.Second

// Logins describes the clients that wait for a node's CPU budget for logins.
type Logins struct {
	Waiting, WaitingMax int
	LongestWait         time.Duration // now, or within about the last minute
}

// logins is only a note, because a queue is expected after a power cut, and ends by itself.
func (d *diagnosis) logins(l Logins) {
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
