package admin

import (
	"net/http"

	"cairn/engine/control/accounts"
	"cairn/engine/control/httpjson"
	"cairn/engine/control/security"
	"cairn/engine/httpserver"
)

// Security returns the routes under /security.
func Security(s *security.Service) []httpserver.Section {
	status := func(r *http.Request) security.Status { return s.Status(r.Context()) }
	enable := func(r *http.Request) (security.Change, error) {
		var q security.Enabling
		if err := httpjson.Decode(r, &q); err != nil {
			return security.Change{}, err
		}
		return s.Enable(r.Context(), q)
	}
	rotateCA := func(r *http.Request) (accounts.Rotation, error) {
		var q accounts.RotationRequest
		if err := httpjson.Decode(r, &q); err != nil {
			return accounts.Rotation{}, err
		}
		return s.RotateCA(r.Context(), q)
	}
	return []httpserver.Section{
		{Path: "/security", For: httpserver.Viewers, Title: "the security policy, and the listeners of each node", Handler: httpjson.Get(status)},
		{Path: "/security/enable", Handler: httpjson.Call(enable)},
		{Path: "/security/disable", Handler: httpjson.Call(func(r *http.Request) (security.Change, error) { return s.Disable(r.Context()) })},
		{Path: "/security/rotate-ca", Handler: httpjson.Call(rotateCA)},
	}
}
