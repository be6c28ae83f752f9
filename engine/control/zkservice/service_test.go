package zkservice

import (
	"fmt"
	"net"
	"testing"

	"cairn/engine/control/bind"
	"cairn/platform/discovery"
	"cairn/platform/observe"
)

// After a power cut, no interface may have the configured address yet. The listener waits for that
// address until the ensemble's configuration names another one.
func TestListenerWaitsForAnAddressUntilItMoves(t *testing.T) {
	t.Parallel()
	const gone = "192.0.2.1:2181"
	var s *Service
	attempts, observer := 0, observe.Discard()
	binder := bind.Binder{Movable: true, Log: observer.Log, ListenNow: func(network, address string) (net.Listener, error) {
		if address != gone {
			return net.Listen(network, address)
		}
		if attempts++; attempts == 3 {
			s.MoveTo("127.0.0.1:0")
		}
		return nil, fmt.Errorf("listen on %s: %w", address, discovery.ErrNotYet)
	}}
	s, err := Listen(Config{Listen: gone}, binder, observer, func(_ string, err error) error { return err })
	if err != nil || attempts != 1 {
		t.Fatalf("%d attempts before the configuration is known: %v", attempts, err)
	}
	if err := binder.OpenLate(s.client); err != nil || s.Addr() == nil {
		t.Errorf("listens at %v: %v", s.Addr(), err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
