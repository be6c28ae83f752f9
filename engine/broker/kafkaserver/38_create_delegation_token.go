package kafkaserver

import (
	"context"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateDelegationToken (38), versions 0 to 3: creates a token with which applications authenticate
// as the token's owner. Creating a token for another user requires the CREATE_TOKENS permission on
// that user (KIP-373).

// renewersMax is the maximum number of renewers of a token.
const renewersMax = 100

func handle38CreateDelegationToken(s *Server, r *request) {
	req := r.body.(*kmsg.CreateDelegationTokenRequest)
	if r.tooMany("renewers", len(req.Renewers), renewersMax) {
		return
	}
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.HMAC = []byte{}
	tokens, requester, code := s.tokensOf(r)
	t := auth.Delegation{Requester: acl.UserPrefix + requester.Name}.Of(requester)
	kind := userKind
	if req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" {
		if req.OwnerPrincipalType != nil {
			kind = *req.OwnerPrincipalType
		}
		if t.Owner = kind + ":" + *req.OwnerPrincipalName; kind == userKind && t.Owner != t.Requester && code == 0 {
			t = t.Of(s.deps.Users.Called(*req.OwnerPrincipalName))
		}
	}
	resp.PrincipalType, resp.PrincipalName = splitPrincipal(t.Owner)
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = splitPrincipal(t.Requester)
	if code == 0 && !r.mayCreateToken(t) {
		code = kerr.DelegationTokenAuthorizationFailed.Code
	}
	for _, renewer := range req.Renewers {
		if renewer.PrincipalType != userKind && code == 0 {
			code = kerr.InvalidPrincipalType.Code
		}
		t.Renewers = append(t.Renewers, renewer.PrincipalType+":"+renewer.PrincipalName)
	}
	if code == 0 && kind != userKind {
		code = kerr.InvalidPrincipalType.Code
	}
	if code == 0 {
		code = r.changeToken(func(ctx context.Context, now time.Time) (err error) {
			t, err = tokens.Create(ctx, t, milliseconds(req.MaxLifetimeMillis), now)
			return err
		})
	}
	if resp.ErrorCode = code; code == 0 {
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.Issued.UnixMilli(), t.Expires.UnixMilli(), t.Last.UnixMilli()
		resp.TokenID, resp.HMAC = t.ID, tokens.Secret(t)
	}
	r.respond(resp)
}

// mayCreateToken reports whether the client may create a token. Every user but a viewer may create
// tokens for itself. Without an authorizer, only admins may create tokens for other users, even in
// an open cluster that has no admin.
func (r *request) mayCreateToken(t auth.Delegation) bool {
	if t.Owner == t.Requester && r.conn.principal().role != auth.Viewer {
		return true
	}
	if r.activeAuthorizer() == nil {
		return r.isAdmin()
	}
	_, owner := splitPrincipal(t.Owner)
	return r.mayManage(acl.CreateTokens, acl.UserResource, t.Owner, owner)
}

// milliseconds converts a client-supplied number of milliseconds to a duration, without overflow.
func milliseconds(n int64) time.Duration {
	const most = int64(1<<62) / int64(time.Millisecond)
	return time.Duration(max(min(n, most), -1)) * time.Millisecond
}
