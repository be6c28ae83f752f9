package lease

import (
	"math/rand/v2"
	"net"
	"time"
)

// state is a client state from figure 5 of RFC 2131. INIT is merged with SELECTING, and INIT-REBOOT
// with REBOOTING.
type state int

const (
	stopped    state = iota // the interface has no carrier
	rebooting               // confirming the previous address
	selecting               // looking for a server with an offer
	requesting              // requesting the offered address
	bound
	renewing  // renewing with the server that granted the lease
	rebinding // renewing with any server
)

// client is what Client4 and Client6 have in common.
type client struct {
	card   net.HardwareAddr
	random *rand.Rand

	state state
	lease *Lease

	xid   uint32 // transaction ID of the current exchange
	began time.Duration
	sent  time.Duration
	due   time.Duration
	tries int
}

// Disconnected tells the client that the interface has lost carrier.
func (c *client) Disconnected() { c.state = stopped }

// Lease returns the current lease, or nil. The lease has no address if the client requested only
// information.
func (c *client) Lease() *Lease { return c.lease }

// Waiting reports whether the client is waiting for a response.
func (c *client) Waiting() bool { return c.state != stopped && c.state != bound }

// Due returns the monotonic time at which to call Tick. ok is false if nothing is scheduled.
func (c *client) Due() (at time.Duration, ok bool) {
	switch {
	case c.lease != nil && (c.state == stopped || c.lease.expire < c.due):
		return c.lease.expire, true
	case c.state == stopped:
		return 0, false
	}
	return c.due, true
}
