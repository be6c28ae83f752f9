package console

import (
	"net/http"
	"strings"

	"cairn/engine/console/internal/profile"
)

// profilesPath is where `go tool pprof` looks for profiles.
const profilesPath = "/debug/pprof/"

// Profiles returns the HTTP route for Go's runtime profiles. Profiles reveal what the process does
// and cost CPU time, so they require the admin role. Until the first user exists, they are served
// only to the node's own machine. The paths match those of net/http/pprof, which is not used
// because it adds about 100 KB to the binary.
func Profiles() Section {
	return Section{
		Path: profilesPath, Title: "Go runtime profiles of this process (pprof)",
		Here: "the cluster has no users yet, so profiles are served only to the node's own machine: use http://127.0.0.1 there",
		// a streaming route has no overall timeout, so a profile can run as long as requested
		StreamBytesMax: bodyBytesMax,
		Handler: WithSideEffects(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			profile.Serve(w, r, strings.TrimPrefix(r.URL.Path, profilesPath))
		})),
	}
}
