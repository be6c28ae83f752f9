package route

import (
	"context"
	"net/http"

	"cairn/engine/httpserver"
)

// Authorize applies an access rule to a request that another package serves, exactly as for a route of
// this API. If it returns an error, it has also set the response headers that go with that error.
// The context is the request's, with the caller.
func (a *API) Authorize(gate httpserver.Gate, rule Access, w http.ResponseWriter, r *http.Request) (context.Context, error) {
	c := &call{request: r, out: newResponse(w), gate: gate}
	err := a.identify(c, rule, httpserver.Claim{})
	if err != nil && ProblemOf(err).Status == http.StatusUnauthorized && !fromScript(r.Header) {
		w.Header().Set("WWW-Authenticate", `Basic realm="cairn", charset="UTF-8"`)
	}
	return context.WithValue(r.Context(), callKey{}, c), err
}
