package kafkaserver

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// RenewDelegationToken (39), versions 0 to 2: extends a token's expiry time, up to the maximum
// lifetime set at its creation. The token's owner and its renewers may do so.

func handle39RenewDelegationToken(s *Server, r *request) {
	req := r.body.(*kmsg.RenewDelegationTokenRequest)
	resp := kmsg.NewPtrRenewDelegationTokenResponse()
	resp.ErrorCode, resp.ExpiryTimestamp = s.renewToken(r, req.HMAC, req.RenewTimeMillis, false)
	r.respond(resp)
}

// renewToken changes a token's expiry time, for both RenewDelegationToken and
// ExpireDelegationToken.
func (s *Server) renewToken(r *request, secret []byte, millis int64, ends bool) (code int16, expires int64) {
	tokens, who, code := s.tokensOf(r)
	expires = -1 // Kafka's expiry time on errors (DelegationTokenManager.ErrorTimestamp)
	if code == 0 {
		code = r.changeToken(func(ctx context.Context, now time.Time) error {
			at, err := tokens.Renew(ctx, secret, who, milliseconds(millis), ends, now)
			if err == nil {
				expires = at.UnixMilli()
			}
			return err
		})
	}
	return code, expires
}
