package kafkaserver

import (
	"fmt"
	"slices"

	"cairn/engine/auth"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslHandshake (17), versions 0 and 1: the client selects a SASL mechanism.
//
// After version 1, the SASL messages arrive in SaslAuthenticate requests. After version 0, they
// arrive raw (login.go). An unsupported mechanism gets UNSUPPORTED_SASL_MECHANISM and the list of
// enabled mechanisms. Kafka then closes the connection; cairn lets the client try another
// mechanism, as franz-go does.
//
// An authenticated client may re-authenticate on the same connection (KIP-368). Doing so within a
// second gets ILLEGAL_SASL_STATE, as does a handshake on a listener without SASL (KafkaApis,
// KafkaChannel.maybeBeginServerReauthentication).

const keySASLHandshake = 17

func (s *Server) handle17SASLHandshake(r *request) {
	req := r.body.(*kmsg.SASLHandshakeRequest)
	resp := kmsg.NewPtrSASLHandshakeResponse()
	l, offered, now := &r.conn.login, r.conn.login.mechanisms, r.now()
	switch {
	case !r.conn.requiresSASL(), l.who.Load() != nil && now-l.began < loginAgainMin:
		resp.ErrorCode = kerr.IllegalSaslState.Code
	case !slices.Contains(offered, req.Mechanism):
		resp.ErrorCode, resp.SupportedMechanisms = kerr.UnsupportedSaslMechanism.Code, offered
		s.logRejected(r.conn, "Kafka client requested an unsupported SASL mechanism", fmt.Errorf("%w: mechanism %q is not one of the enabled mechanisms %v", errLogin, *shown(req.Mechanism), offered))
	default:
		resp.SupportedMechanisms = offered
		if req.Mechanism == auth.OAuthBearer {
			l.attempt = s.deps.Users.BeginToken(r.conn.listener.config.Token)
		} else {
			l.attempt, l.failed = s.deps.Users.Begin(req.Mechanism, r.conn.clientAddr, now)
			if l.attempt != nil {
				l.attempt.Now = s.deps.Clock.Now().ForCredentials()
			}
		}
		l.began, l.raw = now, r.version == 0
	}
	r.respond(resp)
}
