package kafkaserver

import (
	"context"
	"errors"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterUserScramCredentials (51), version 0: creates, changes and deletes users' SCRAM credentials
// (KIP-554). The client sends the salted and hashed password. A user whose last credential is
// deleted is deleted too.
//
// As in Kafka 4, a request may change at most one credential per user, and the errors match
// ScramControlManager. cairn accepts at most alteredUsersMax changes per request, because each
// change is a separate entry in the raft log.
//
// Unlike in Kafka, setting a credential removes the user's other credentials, which belong to the
// old password (auth.User.WithSalted). rights.go says who may change which user.

const (
	alteredUsersMax = 100
	alterUsersTime  = 20 * time.Second
)

func (s *Server) handle51AlterUserSCRAMCredentials(r *request) {
	req := r.body.(*kmsg.AlterUserSCRAMCredentialsRequest)
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	if r.tooMany("users", len(req.Deletions)+len(req.Upsertions), alteredUsersMax) {
		return
	}
	names := named[string]{}
	for i := range req.Deletions {
		names.first(req.Deletions[i].Name)
	}
	for i := range req.Upsertions {
		names.first(req.Upsertions[i].Name)
	}
	ctx, cancel := context.WithTimeout(r.context(), alterUsersTime)
	defer cancel()
	may, admin := r.mayCluster(acl.Alter), r.isAdmin()
	alter := func(name string, number int8, change func(u auth.User, mechanism string) (auth.User, error)) {
		again, is := names[name]
		if !is {
			return // a repeated name, which is already in the response
		}
		delete(names, name)
		err := error(userError{kerr.DuplicateResource, "A user credential cannot be altered twice in the same request"})
		if !may {
			err = userError{kerr.ClusterAuthorizationFailed, kerr.ClusterAuthorizationFailed.Description}
		} else if !r.isUser(name) && !r.mayManage(acl.Alter, acl.Cluster, acl.ClusterName, name) {
			err = userError{kerr.ClusterAuthorizationFailed, "Creating or changing another user requires the admin role, a super user, or an ACL that allows ALTER on the cluster"}
		} else if !again {
			err = s.alterUser(ctx, name, number, func(u auth.User, mechanism string) (auth.User, error) {
				if !admin && (u.Role() != auth.NoRole || r.isSuperUser(name)) {
					return u, userError{kerr.ClusterAuthorizationFailed, "Only admins may change super users and users that have a role"}
				}
				return change(u, mechanism)
			})
		}
		result := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		if result.User = name; err != nil {
			refused := userError{}
			if !errors.As(err, &refused) {
				refused.kind, refused.text = kerr.TypedErrorForCode(s.codeOf(err)), err.Error()
			}
			result.ErrorCode, result.ErrorMessage = refused.kind.Code, &refused.text
		}
		resp.Results = append(resp.Results, result)
	}
	for i := range req.Deletions {
		alter(req.Deletions[i].Name, req.Deletions[i].Mechanism, func(u auth.User, mechanism string) (auth.User, error) {
			if _, ok := u.Credential(mechanism); !ok {
				return u, userError{kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist"}
			}
			return u.Without(mechanism), nil
		})
	}
	for i := range req.Upsertions {
		p := &req.Upsertions[i]
		alter(p.Name, p.Mechanism, func(u auth.User, mechanism string) (auth.User, error) {
			c, err := auth.FromSalted(mechanism, p.SaltedPassword, p.Salt, int(p.Iterations))
			if err != nil {
				return u, userError{kerr.UnacceptableCredential, err.Error()}
			}
			return u.WithSalted(mechanism, c, s.deps.Clock.Now().Wall), nil
		})
	}
	r.respond(resp)
}

// userError is a Kafka error with the message to send to the client.
type userError struct {
	kind *kerr.Error
	text string
}

// Error implements error.
func (e userError) Error() string { return e.text }

func (s *Server) alterUser(ctx context.Context, name string, number int8, change func(auth.User, string) (auth.User, error)) error {
	if s.deps.Users == nil {
		return kerr.UnsupportedVersion
	}
	if number < 1 || int(number) >= len(scramMechanisms) {
		return userError{kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism"}
	}
	if err := auth.CheckName(name); err != nil {
		return userError{kerr.UnacceptableCredential, err.Error()}
	}
	return s.deps.Users.Alter(ctx, name, func(u auth.User) (auth.User, error) { return change(u, scramMechanisms[number]) })
}
