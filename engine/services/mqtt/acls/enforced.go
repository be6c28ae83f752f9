package acls

import (
	"slices"

	"cairn/engine/auth/policy"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/mqtt/server"
)

// Enforced reports whether any MQTT client of this node needs an ACL. A node without a listener
// responds for clients on other machines, if other nodes serve MQTT.
func Enforced(env *service.Env, s *server.Server) bool {
	switch {
	case enforcedLocally(env):
		return true
	case !s.Listening():
		return s.InUse() && env.Security.Access().For(policy.Port{Protocol: policy.MQTT}, false).ACLs == policy.Required
	}
	return slices.ContainsFunc(env.Security.Own().Listeners, func(l policy.Listener) bool {
		return l.Service == policy.MQTT && l.ACLs == policy.Required
	})
}

// enforcedLocally reports whether even the clients on this machine need an ACL.
func enforcedLocally(env *service.Env) bool {
	p, _ := env.Security.Effective()
	return p.ACLs == policy.Required
}
