package kafkaserver

import (
	"slices"

	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeDelegationToken (41), versions 0 to 3: returns the tokens of the given owners, or of all
// owners. A client sees only its own tokens, those that it may renew, and those that ACLs allow it
// to describe (DelegationTokenManager.filterToken).

func handle41DescribeDelegationToken(s *Server, r *request) {
	req := r.body.(*kmsg.DescribeDelegationTokenRequest)
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	resp.TokenDetails = []kmsg.DescribeDelegationTokenResponseTokenDetail{}
	tokens, who, code := s.tokensOf(r)
	if resp.ErrorCode = code; code != 0 {
		r.respond(resp)
		return
	}
	// The response contains each token's secret, so every token is authorized individually.
	seesToken, seesOwner := r.permitsManaging(acl.Describe, acl.DelegationToken), r.permitsManaging(acl.DescribeTokens, acl.UserResource)
	for _, t := range tokens.All(s.deps.Clock.Now().ForCredentials()) {
		wanted := req.Owners == nil || slices.ContainsFunc(req.Owners, func(o kmsg.DescribeDelegationTokenRequestOwner) bool {
			return t.Concerns(o.PrincipalType + ":" + o.PrincipalName)
		})
		_, owner := splitPrincipal(t.Owner)
		// Without an authorizer, a client sees only the tokens that it may renew.
		if !wanted || !t.MayRenew(who) && (r.activeAuthorizer() == nil || !seesToken(t.ID, owner) && !seesOwner(t.Owner, owner)) {
			continue
		}
		d := kmsg.NewDescribeDelegationTokenResponseTokenDetail()
		d.PrincipalType, d.PrincipalName = splitPrincipal(t.Owner)
		d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName = splitPrincipal(t.Requester)
		d.IssueTimestamp, d.ExpiryTimestamp, d.MaxTimestamp = t.Issued.UnixMilli(), t.Expires.UnixMilli(), t.Last.UnixMilli()
		d.TokenID, d.HMAC = t.ID, tokens.Secret(t)
		for _, renewer := range t.Renewers {
			one := kmsg.NewDescribeDelegationTokenResponseTokenDetailRenewer()
			one.PrincipalType, one.PrincipalName = splitPrincipal(renewer)
			d.Renewers = append(d.Renewers, one)
		}
		resp.TokenDetails = append(resp.TokenDetails, d)
	}
	r.respond(resp)
}
