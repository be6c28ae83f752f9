package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Kafka's names for a cluster that is not whole tell a person nothing: the command says where to
// look.
func TestClusterFails(t *testing.T) {
	for err, want := range map[error]bool{kerr.NotController: true, kerr.RequestTimedOut: true, kerr.TopicAlreadyExists: false, io.EOF: false} {
		if got := clusterFails(fmt.Errorf("create topic t: %w", err)); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}

func TestUnreachableAdvertisedAddressIsExplained(t *testing.T) {
	t.Parallel()
	dial := explainAdvertised(func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}, []string{"seed:9092"})
	for address, want := range map[string]bool{"seed:9092": false, "container:9092": true} {
		if _, err := dial(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) || strings.Contains(err.Error(), "CAIRN_KAFKA_ADVERTISE") != want {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestStartAdviceIsOnlyForAnAddressWithoutAListener(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err             error
		start, requests bool // to start a node, and to use --ca
	}{
		{&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, true, false},
		{&net.OpError{Op: "dial", Err: &net.OpError{Op: "read", Err: io.ErrClosedPipe}}, true, false}, // a name lookup
		{context.DeadlineExceeded, true, false},
		{&net.OpError{Op: "read", Err: errConnectionReset}, false, true},
		{io.EOF, false, true},
		{&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}, false, true},
	} {
		err := Unreachable("Kafka", "127.0.0.1:9092", "--bootstrap", fmt.Errorf("ping: %w", c.err))
		exit, ok := errors.AsType[*ExitError](err)
		if !ok || exit.Code != ExitUnready || strings.Contains(err.Error(), "cairn start") != c.start || strings.Contains(Advice(err), "--ca") != c.requests {
			t.Errorf("%v: got %v and the advice %q", c.err, err, Advice(err))
		}
	}
}
