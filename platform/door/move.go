package door

import (
	"errors"
	"time"

	"cairn/platform/discovery"
)

// Delay before retrying a failed listen. It backs off while no interface has the address.
const (
	retryMin = 100 * time.Millisecond
	retryMax = 2 * time.Second
)

// Open binds the listener to the desired address, unless it is already bound there. No connection
// is accepted before Start.
//
// If the new address is in use, the listener still releases its old address. The process that holds
// the new address may be waiting for the old address, so releasing it lets two servers on one
// machine swap ports. While no interface has the new address (discovery.ErrNotYet), the listener
// keeps its old address.
func (d *Door) Open() error {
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

// MoveTo rebinds the Door to another address in the background. Established connections stay open.
// Before Start it only records the address. It never blocks.
func (d *Door) MoveTo(address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.want = address
	d.follow()
}

// follow starts a goroutine that retries until the Door listens on the desired address. mu must be
// held.
func (d *Door) follow() {
	if !d.started || d.moving || d.closed || d.want == d.at {
		return
	}
	d.moving = true
	d.accepting.Go(d.move)
}

func (d *Door) move() {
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

// arrived reports whether the listener is bound to the desired address. If so, it marks the rebind
// as finished, so that another rebind can start.
func (d *Door) arrived() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.moving = d.want != d.at
	return !d.moving
}
