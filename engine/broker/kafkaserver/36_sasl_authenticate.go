package kafkaserver

import (
	"errors"

	"cairn/engine/auth"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslAuthenticate (36), versions 0 to 2: carries one message of the SASL exchange that
// SaslHandshake started.
//
// From version 1 on, the final response gives the time after which the client must re-authenticate
// (KIP-368). A failure gets SASL_AUTHENTICATION_FAILED after a delay, and then the connection is
// closed. The message is the same for a wrong password and for an unknown user.

const keySASLAuthenticate = 36

func (s *Server) handle36SASLAuthenticate(r *request) {
	req := r.body.(*kmsg.SASLAuthenticateRequest)
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.SASLAuthBytes = []byte{}
	l := &r.conn.login
	if l.attempt == nil {
		message := "SaslAuthenticate request received without a SaslHandshake before it"
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, &message
		r.respond(resp)
		return
	}
	mechanism := l.attempt.Mechanism
	response, err := r.conn.step(req.SASLAuthBytes)
	if err != nil {
		message := "Authentication failed due to invalid credentials with SASL mechanism " + mechanism
		if errors.Is(err, auth.ErrGuessed) {
			message = "Authentication failed due to too many recent failed attempts; try again later"
		}
		resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, &message
	} else {
		resp.SASLAuthBytes = response
	}
	if l.attempt == nil && l.until != 0 {
		resp.SessionLifetimeMillis = l.lasts.Milliseconds()
	}
	r.respond(resp)
}
