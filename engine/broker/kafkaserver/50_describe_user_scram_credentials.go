package kafkaserver

import (
	"slices"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeUserScramCredentials (50), version 0: returns the mechanisms and iteration counts of
// users' credentials, but never their keys. A null or empty list selects all users. An unknown user
// gets RESOURCE_NOT_FOUND, and a duplicate gets DUPLICATE_RESOURCE.

// usersPerRequestMax limits the users in one request, because the error messages make the response
// larger than the request.
const usersPerRequestMax = 10_000

func (s *Server) handle50DescribeUserSCRAMCredentials(r *request) {
	req := r.body.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	if r.tooMany("users", len(req.Users), usersPerRequestMax) {
		return
	}
	if !r.mayCluster(acl.Describe) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		r.respond(resp)
		return
	}
	if len(req.Users) == 0 && s.deps.Users != nil {
		for _, u := range s.deps.Users.All() {
			if !u.MQTTOnly() {
				resp.Results = append(resp.Results, describeUser(u))
			}
		}
	}
	names := named[string]{}
	for i := range req.Users {
		names.first(req.Users[i].Name)
	}
	for i := range req.Users {
		name := req.Users[i].Name
		again, is := names[name]
		if !is {
			continue // a repeated name, which is already in the response
		}
		delete(names, name)
		result, message := kmsg.NewDescribeUserSCRAMCredentialsResponseResult(), ""
		result.User, result.ErrorMessage = name, &message
		if again {
			result.ErrorCode = kerr.DuplicateResource.Code
			message = "Cannot describe SCRAM credentials for the same user twice in a single request: " + name
		} else if u, ok := s.findUser(name); ok && !u.MQTTOnly() {
			result = describeUser(u)
		} else {
			result.ErrorCode = kerr.ResourceNotFound.Code
			message = "Attempt to describe a user credential that does not exist: " + name
		}
		resp.Results = append(resp.Results, result)
	}
	r.respond(resp)
}

func (s *Server) findUser(name string) (auth.User, bool) {
	if s.deps.Users == nil {
		return auth.User{}, false
	}
	return s.deps.Users.Find(name)
}

func describeUser(u auth.User) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	result.User = u.Name
	for _, m := range u.Mechanisms() {
		c, _ := u.Credential(m)
		info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
		info.Mechanism, info.Iterations = int8(slices.Index(scramMechanisms, m)), int32(c.Iterations)
		result.CredentialInfos = append(result.CredentialInfos, info)
	}
	return result
}

// scramMechanisms maps wire protocol numbers to mechanisms (ScramMechanism).
var scramMechanisms = []string{1: auth.ScramSHA256, 2: auth.ScramSHA512}
