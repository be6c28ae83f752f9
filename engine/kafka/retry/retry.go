// Package retry has the rule by which commands and the node's HTTP routes outlast an election: which
// errors an election causes, and for how long a request is repeated.
//
// A caller repeats only what is safe to apply twice. For the changes of topics, which are not, the
// package first checks whether the earlier attempt took effect. It starts no goroutine.
package retry

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/backoff"
)

const (
	// Window is how long after the first attempt another may start. It covers a raft election, the
	// expiry of the failed broker's registration, and the elections of its partitions.
	Window = 8 * time.Second
	// leaderlessWindow replaces Window for a partition without a leader. The controller elects one as
	// soon as it can, so a longer wait would only delay the report of an offline partition.
	leaderlessWindow = 2 * time.Second
	pause            = 100 * time.Millisecond
)

// electionCodes are the errors with which brokers respond while a role moves to another node.
var electionCodes = []error{
	kerr.NotController, kerr.RequestTimedOut, kerr.BrokerNotAvailable,
	kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress,
	kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.OffsetNotAvailable, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch,
}

// marked is an error that Mark has declared transient.
type marked struct{ error }

func (m marked) Unwrap() error { return m.error }

// Mark returns an error with the same message for which Transient is true.
func Mark(err error) error { return marked{err} }

// Transient reports whether the failure of a node, or the election that follows, can cause err. The
// request may or may not have taken effect.
func Transient(err error) bool {
	op, network := errors.AsType[*net.OpError](err)
	switch {
	case err == nil || errors.Is(err, context.Canceled):
		return false
	case errors.As(err, new(marked)):
		return true
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		return true
	case network:
		return op.Op == "dial" || op.Op == "read" || op.Op == "write" // not a TLS alert
	}
	return slices.ContainsFunc(electionCodes, func(code error) bool { return errors.Is(err, code) }) ||
		strings.HasSuffix(err.Error(), "unknown broker") // the client has no error value for a broker that has just left
}

// Do calls attempt until it returns nil or an error that is not Transient, for at most Window. It
// returns the last error.
//
// A node that loses power closes no connection, so the first attempt can use up the window before it
// times out. It is then repeated once.
func Do(ctx context.Context, attempt func() error) (err error) {
	began := time.Now()
	for first := true; ; first = false {
		err = attempt()
		window := Window
		if errors.Is(err, kerr.LeaderNotAvailable) {
			window = leaderlessWindow
		}
		due := time.Since(began) < window || (first && timedOut(err))
		if !Transient(err) || !due || !backoff.Sleep(ctx, pause) {
			return err
		}
	}
}

// While calls pending until it returns false, for at most Window.
func While(ctx context.Context, pending func() bool) {
	for began := time.Now(); pending(); {
		if time.Since(began) >= Window || !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

func timedOut(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Timeout()
}
