package listen

import (
	"errors"
	"time"

	"cairn/platform/discovery"
)

// The bounds of the delay before a failed listen is retried. The delay doubles while no network
// interface has the address, and is retryMin after any other failure.
const (
	retryMin = 100 * time.Millisecond
	retryMax = 2 * time.Second
)

// Open binds the listener to the desired address (Config.Address, or the latest argument of
// MoveTo), unless it is already bound there. No connection is accepted before Start.
//
// If the listener is bound to an old address and cannot bind the new one, there are two cases:
//
//   - No network interface has the new address (discovery.ErrNotYet). The listener keeps its old
//     address.
//   - Any other failure, such as a port in use. The listener releases its old address anyway.
//     Otherwise two servers on one machine that swap ports would each wait for the other's port
//     forever.
func (d *Listener) Open() error {
	d.opening.Lock()
	defer d.opening.Unlock()
	d.mu.Lock()
	address, there := d.want, d.want == d.at
	d.mu.Unlock()
	if there {
		return nil
	}
	next, err := d.cfg.Listen("tcp", address)
	if errors.Is(err, discovery.ErrNotYet) {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		if err == nil {
			_ = next.Close() // nothing was accepted
		}
		return ErrClosed
	}
	if d.listener != nil {
		_ = d.listener.Close() // clients in the accept backlog will reconnect
	}
	if err != nil {
		d.listener, d.at = nil, ""
		return err
	}
	d.listener, d.at = next, address
	if d.started {
		d.acceptFrom(next)
	}
	return nil
}

// MoveTo changes the address on which the Listener listens. It never blocks: a background goroutine
// binds the new address, and retries until it succeeds. Established connections stay open. If Start
// has not been called yet, MoveTo only records the address, and a later Open or Start binds it.
func (d *Listener) MoveTo(address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.want = address
	d.follow()
}

// follow starts a goroutine that rebinds the Listener, if the Listener has started and is not bound
// to the desired address. The goroutine retries until it succeeds, and at most one runs at a time.
// mu must be held.
func (d *Listener) follow() {
	if !d.started || d.moving || d.closed || d.want == d.at {
		return
	}
	d.moving = true
	d.accepting.Go(d.move)
}

func (d *Listener) move() {
	pause, lastLogged := retryMin, ""
	for !d.arrived() {
		err := d.Open()
		if errors.Is(err, ErrClosed) {
			return
		}
		if err == nil {
			d.cfg.Log.Warn("listener moved to the newly configured address", "for", d.cfg.What, "address", d.Address())
			continue
		}
		if text := err.Error(); text != lastLogged {
			lastLogged = text
			d.cfg.Log.Warn("cannot listen on the configured address; retrying",
				"for", d.cfg.What, "error", err)
		}
		if pause = min(2*pause, retryMax); !errors.Is(err, discovery.ErrNotYet) {
			pause = retryMin
		}
		select {
		case <-time.After(pause):
		case <-d.ctx.Done():
			return
		}
	}
}

// arrived reports whether the listener is bound to the desired address. If so, it clears d.moving,
// so that a later MoveTo starts a new rebind goroutine.
func (d *Listener) arrived() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.moving = d.want != d.at
	return !d.moving
}
