package kafkaserver

import (
	"errors"
	"net"
	"testing"

	"cairn/engine/auth/policy"
)

func TestAStoppingNodeDeniesNoAccess(t *testing.T) {
	r := newRig(t)
	r.closeListeners()
	if err := r.Admits(&policy.Principal{}); !errors.Is(err, net.ErrClosed) || errors.Is(err, policy.ErrNoListener) {
		t.Errorf("got %v", err)
	}
}
