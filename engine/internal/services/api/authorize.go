package api

import (
	"net/http"

	"cairn/engine/console"
)

// Authorize applies an access rule to a request that another package serves, exactly as for a route of
// this API. If it returns an error, it has also set the response headers that go with that error.
func (a *API) Authorize(gate console.Gate, rule Access, w http.ResponseWriter, r *http.Request) error {
	err := a.identify(&call{request: r, out: newResponse(w), gate: gate}, rule, console.Claim{})
	if err != nil && ProblemOf(err).Status == http.StatusUnauthorized && !fromScript(r.Header) {
		w.Header().Set("WWW-Authenticate", `Basic realm="cairn", charset="UTF-8"`)
	}
	return err
}
