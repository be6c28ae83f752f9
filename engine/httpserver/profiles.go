package httpserver

import (
	"fmt"
	"net/http"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/backoff"
)

// profilesPath is where `go tool pprof` looks for profiles.
const profilesPath = "/debug/pprof/"

// The default and the maximum duration of a CPU profile or a trace.
const profileSeconds, profileSecondsMax = 30, 600

// Profiles returns the HTTP route for Go's runtime profiles. Profiles reveal what the process does
// and cost CPU time, so they are for admins. The paths match those of net/http/pprof, which is not
// used because it adds about 100 KB to the binary.
func Profiles() Section {
	return Section{
		Path: profilesPath, Title: "Go runtime profiles of this process (pprof)",
		// a streaming route has no overall timeout, so a profile can run as long as requested
		StreamBytesMax: bodyBytesMax,
		Handler: WithSideEffects(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			serveProfile(w, r, strings.TrimPrefix(r.URL.Path, profilesPath))
		})),
	}
}

// serveProfile responds with the named profile, or with the list of profiles if the name is empty.
func serveProfile(w http.ResponseWriter, r *http.Request, name string) {
	var start func() error
	var stop func()
	switch name {
	case "":
		for _, p := range pprof.Profiles() {
			_, _ = fmt.Fprintf(w, "%s %d\n", p.Name(), p.Count()) // fails only if the client has disconnected
		}
		_, _ = fmt.Fprintln(w, "profile\ntrace")
		return
	case "profile":
		start, stop = func() error { return pprof.StartCPUProfile(w) }, pprof.StopCPUProfile
	case "trace":
		start, stop = func() error { return trace.Start(w) }, trace.Stop
	default:
		p := pprof.Lookup(name)
		if p == nil {
			http.NotFound(w, r)
			return
		}
		if name == "heap" && r.URL.Query().Get("gc") != "" {
			runtime.GC()
		}
		debug, _ := strconv.Atoi(r.URL.Query().Get("debug")) // 0 selects the format of `go tool pprof`
		_ = p.WriteTo(w, debug)                              // fails only if the client has disconnected
		return
	}
	seconds := profileSeconds
	if text := r.URL.Query().Get("seconds"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > profileSecondsMax {
			http.Error(w, fmt.Sprintf("invalid value %q for seconds: it must be between 1 and %d", text, profileSecondsMax), http.StatusBadRequest)
			return
		}
		seconds = n
	}
	if err := start(); err != nil {
		http.Error(w, err.Error(), http.StatusConflict) // another profile or trace is running
		return
	}
	defer stop()
	backoff.Sleep(r.Context(), time.Duration(seconds)*time.Second)
}
