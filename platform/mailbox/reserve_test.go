package mailbox

import (
	"context"
	"errors"
	"testing"
)

// blockingDriver is a driver that never runs the actor, and lets Put block.
type blockingDriver struct{ Runtime }

func (d blockingDriver) drive(task) driver { return d }
func (blockingDriver) wakeUp()             {}
func (blockingDriver) join()               {}
func (blockingDriver) waits() bool         { return true }

func TestPutLeavesSpaceForSend(t *testing.T) {
	m := New[int](blockingDriver{}, "test", 64, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for m.Put(ctx, 0) == nil {
	}
	if m.Len() != 56 {
		t.Errorf("Put queued %d messages, want 56", m.Len())
	}
	for range 8 {
		if err := m.Send(0); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Send(0); !errors.Is(err, ErrFull) {
		t.Errorf("Send to a full mailbox: %v", err)
	}
}
