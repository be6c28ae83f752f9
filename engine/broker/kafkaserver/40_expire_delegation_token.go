package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

// ExpireDelegationToken (40), versions 0 to 2: makes a token expire after the given period, or
// immediately if the period is negative.

func handle40ExpireDelegationToken(s *Server, r *request) {
	req := r.body.(*kmsg.ExpireDelegationTokenRequest)
	resp := kmsg.NewPtrExpireDelegationTokenResponse()
	resp.ErrorCode, resp.ExpiryTimestamp = s.renewToken(r, req.HMAC, req.ExpiryPeriodMillis, true)
	r.respond(resp)
}
