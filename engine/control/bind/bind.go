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
	"cairn/platform/listen"
)

const (
	// inUseTimeout is how long OpenLate keeps retrying an address that another process is using.
	// During that time, replaying the raft log may move the listener to a different address.
	inUseTimeout = 3 * time.Second
	// The retry delays for an address that is in use, and for an address that no network interface
	// has.
	inUseBackoff      = 10 * time.Millisecond
	unassignedBackoff = 100 * time.Millisecond
)

// Binder opens a node's listeners.
type Binder struct {
	// Movable means that the ensemble's configuration (its server.N lines) can override the listen
	// addresses in the node's local settings.
	Movable bool
	// ListenWait opens a listener. It may block until a network interface has the requested
	// address.
	ListenWait func(network, address string) (net.Listener, error)
	// ListenNow is like ListenWait, but returns discovery.ErrNotYet instead of blocking. If it is
	// nil, ListenWait is used.
	ListenNow func(network, address string) (net.Listener, error)
	Log       *slog.Logger
}

// Listen opens a listener, and is meant for listen.Config.Listen. Normally it waits until a network
// interface has the address. If Movable is set, it fails instead of waiting, because the ensemble's
// configuration may assign the listener a different address.
func (b Binder) Listen(network, address string) (net.Listener, error) {
	if b.Movable && b.ListenNow != nil {
		return b.ListenNow(network, address)
	}
	return b.ListenWait(network, address)
}

// OpenEarly opens a listener before the ensemble's configuration is known, so that a port conflict
// is reported immediately. If Movable is set, that configuration may still assign another address,
// so OpenEarly only logs a failure, and OpenLate tries again.
func (b Binder) OpenEarly(d *listen.Listener) error {
	err := d.Open()
	if err != nil && b.Movable {
		b.Log.Info("cannot listen yet; waiting for the cluster's configuration", "error", err)
		return nil
	}
	return err
}

// OpenLate makes sure that a listener is open once the ensemble has started. If Movable is set, it
// retries after a failure, because the ensemble is still replaying its raft log, and a
// reconfiguration in that log may give the listener a new address. How long it retries depends on
// the failure:
//
//   - If no network interface has the wanted address, it retries indefinitely. However, if the
//     listener is still open at its previous address, OpenLate returns nil at once.
//   - After any other failure, such as a port that is in use, it gives up after inUseTimeout.
func (b Binder) OpenLate(d *listen.Listener) error {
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
