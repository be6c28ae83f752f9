package kafkaserver

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"cairn/engine/auth"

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
