package route

import (
	"crypto/subtle"
	"net/http"
	"strings"

	"cairn/engine/control/rescue"
	"cairn/platform/identity"
)

// The owner of a machine with the image has no shell in which to replace a forgotten password. So
// the join secret opens a rescue session, even without a quorum. That grants nothing new: the secret
// lets a node join, and `cairn user passwd --secret-file` change any password.

var errRescueOnly = Errorf(http.StatusForbidden, "rescue_only",
	"a login with the join secret can only manage this machine and change users: log in as an admin")

// isJoinSecret needs no limit on attempts, because a secret has 160 random bits.
func (a *API) isJoinSecret(text string) bool {
	given, err := identity.ParseSecret(text)
	if err != nil || !a.cfg.Appliance || a.deps.JoinSecret == nil {
		return false
	}
	current, ok := a.deps.JoinSecret()
	return ok && subtle.ConstantTimeCompare([]byte(given.Text()), []byte(current.Text())) == 1
}

// rescueMay reports whether a rescue session may send a request. It cannot create users, because
// only the setup may give a cluster its first admin in a browser.
func rescueMay(r *http.Request) bool {
	path := strings.TrimPrefix(r.URL.Path, Prefix) // that of a ticket has no prefix
	group, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	switch group {
	case "session", "downloads":
		return true
	case "users":
		return r.Method == http.MethodGet || r.Method == http.MethodPatch
	}
	return rescue.IsMachineRoute(Prefix + path)
}
