// Package bind opens listeners whose address a reconfiguration of the ensemble can change.
//
// A node starts with the addresses in its local settings. The ensemble's configuration overrides
// them, but is only known once the raft log has been replayed. So a listener is opened in two steps:
// [Binder.OpenEarly] before the ensemble starts, and [Binder.OpenLate] afterwards.
//
// The package has no state and starts no goroutine.
package bind

import (
	"errors"
	"log/slog"
	"net"
	"time"

	"cairn/platform/discovery"
	"cairn/platform/door"
)

const (
	// inUseTimeout is how long OpenLate retries an address that is in use, in case the raft log
	// names a different address.
	inUseTimeout = 3 * time.Second
	// The retry delays for an address that is in use, and for an address that no network interface
	// has.
	inUseBackoff      = 10 * time.Millisecond
	unassignedBackoff = 100 * time.Millisecond
)

// Binder opens a node's listeners.
type Binder struct {
	// Movable means that the ensemble's configuration can override the local addresses.
	Movable bool
	// ListenWait may block until a network interface has the address.
	ListenWait func(network, address string) (net.Listener, error)
	// ListenNow returns discovery.ErrNotYet instead of blocking. If it is nil, ListenWait is used.
	ListenNow func(network, address string) (net.Listener, error)
	Log       *slog.Logger
}

// Listen is the listen function for a door.Config. If Movable is set, it does not wait for the
// address to become available, because the ensemble's configuration may assign a different address.
func (b Binder) Listen(network, address string) (net.Listener, error) {
	if b.Movable && b.ListenNow != nil {
		return b.ListenNow(network, address)
	}
	return b.ListenWait(network, address)
}

// OpenEarly opens a listener before the ensemble's configuration is known, so that a port conflict
// is reported immediately. For a movable listener it only logs the error, and OpenLate tries again.
func (b Binder) OpenEarly(d *door.Door) error {
	err := d.Open()
	if err != nil && b.Movable {
		b.Log.Info("cannot listen yet; waiting for the ensemble's configuration", "error", err)
		return nil
	}
	return err
}

// OpenLate opens a listener that OpenEarly could not open. The raft log is being applied at the same
// time and may move the listener. If no network interface has the address yet, OpenLate waits
// indefinitely, unless the listener is already open at its locally configured address.
func (b Binder) OpenLate(d *door.Door) error {
	err := d.Open()
	for began := time.Now(); err != nil && b.Movable; err = d.Open() {
		backoff := inUseBackoff
		if errors.Is(err, discovery.ErrNotYet) {
			if d.Address() != nil {
				return nil
			}
			backoff = unassignedBackoff
		} else if time.Since(began) >= inUseTimeout {
			return err
		}
		time.Sleep(backoff)
	}
	return err
}
