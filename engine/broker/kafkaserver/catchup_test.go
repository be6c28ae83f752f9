package kafkaserver

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// While a node that has started does not know all users yet, it refuses nobody: clients wait.
func TestLoginsWaitForTheUsers(t *testing.T) {
	requested := make(chan func(error))
	r := withLogin(t, nil, func(c *rigConfig) { c.deps.Recent = func(done func(error)) { requested <- done } })
	(<-requested)(errors.New("no leader"))
	done := <-requested
	address := r.Address("SASL_PLAINTEXT").String()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a client is answered before the node knows the users: %v", err)
	}
	if err := r.deps.Users.Create(t.Context(), "bert", password, auth.NoRole, false); err != nil { // as the others have it
		t.Fatal(err)
	}
	done(nil)
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.ReadFull(c, make([]byte, 8)); err != nil {
		t.Errorf("it is not answered then: %v", err)
	}
	if err := requestAs(t, address, mechanisms("bert", password)[auth.ScramSHA256]); err != nil {
		t.Error(err)
	}
}

// A client whose metadata still names the node must get to another one without waiting for catchUpMax.
func TestWithdrawnNodeDoesNotKeepClientsWaiting(t *testing.T) {
	r := withLogin(t, nil, func(c *rigConfig) { c.deps.Recent = func(func(error)) {} })
	r.Withdraw(false)
	c, err := net.Dial("tcp", r.Address("SASL_PLAINTEXT").String())
	if err == nil { // the reset may also arrive before Dial returns
		defer func() { _ = c.Close() }()
		_ = c.SetReadDeadline(time.Now().Add(2 * catchUpMax))
		_, err = c.Read(make([]byte, 1))
	}
	if !errors.Is(err, syscall.ECONNRESET) { // after catchUpMax, the connection would be closed normally
		t.Errorf("the connection was not reset: %v", err)
	}
}

func TestWithdrawnNodeDoesNotKeepServicesWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{caughtUp: make(catchUp)}
		expectRefusalAfter := func(want time.Duration) {
			t.Helper()
			begin := time.Now()
			err := s.Admits(&policy.Principal{})
			if waited := time.Since(begin); !errors.Is(err, policy.ErrStarting) || waited != want {
				t.Errorf("Admits returned %v after %v, want ErrStarting after %v", err, waited, want)
			}
		}
		expectRefusalAfter(catchUpMax)
		s.withdrawn.Store(&withdrawal{})
		expectRefusalAfter(0)
	})
}
