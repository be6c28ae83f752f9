package kafkaserver

import (
	"context"
	"errors"
	"strings"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Helpers shared by the four delegation token APIs (KIP-48). They are available only to clients
// that authenticated by some means other than a delegation token (KafkaApis.allowTokenRequests).

// tokenTime is the timeout for changing a token.
const tokenTime = 20 * time.Second

// tokensOf returns the cluster's delegation tokens and the client's identity, or an error code if
// the client may not use the token APIs.
func (s *Server) tokensOf(r *request) (*auth.Delegations, auth.Client, int16) {
	l := &r.conn.login
	who := l.who.Load()
	switch {
	case who == nil || l.byToken:
		return nil, auth.External(strings.TrimPrefix(acl.Anonymous, acl.UserPrefix)), kerr.DelegationTokenRequestNotAllowed.Code
	case s.deps.Users == nil || s.deps.Users.Tokens == nil:
		return nil, *who, kerr.DelegationTokenAuthDisabled.Code
	case s.deps.GoodClock != nil && !s.deps.GoodClock(s.deps.Clock.Now()):
		s.logRejected(r.conn, "delegation tokens are unavailable until the node's clock is trusted", errLogin)
		return nil, *who, kerr.DelegationTokenAuthDisabled.Code
	}
	return s.deps.Users.Tokens, *who, 0
}

// changeToken runs a function that changes a delegation token, with a timeout, and returns the
// Kafka error code for its result.
func (r *request) changeToken(change func(ctx context.Context, now time.Time) error) int16 {
	ctx, cancel := context.WithTimeout(r.context(), tokenTime)
	defer cancel()
	err := change(ctx, r.conn.server.deps.Clock.Now().ForCredentials())
	for is, kind := range map[error]*kerr.Error{
		auth.ErrNoToken: kerr.DelegationTokenNotFound, auth.ErrNotRenewer: kerr.DelegationTokenOwnerMismatch,
		auth.ErrTokenOver: kerr.DelegationTokenExpired, auth.ErrManyTokens: kerr.PolicyViolation,
	} {
		if errors.Is(err, is) {
			return kind.Code
		}
	}
	return r.conn.server.codeOf(err)
}

// splitPrincipal splits a principal such as User:anna into its type and name.
func splitPrincipal(principal string) (kind, name string) {
	kind, name, _ = strings.Cut(principal, ":")
	return kind, name
}

const userKind = "User"
