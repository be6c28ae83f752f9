// Package connectrest serves Kafka Connect's REST API below /connect, for the tools that speak it. It
// follows the status codes and response shapes of Kafka Connect 4.3.1; docs/connect/connect-rest.md lists the
// differences. Its access rules are those of package connectapi.
//
// The package has no state besides its routes, which it builds on the first request. It starts no
// goroutine.
package connectrest

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"strings"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/connectapi"
)

const (
	prefix = "/connect"
	// apiVersion is the release of Kafka Connect whose API this is. Clients choose features by it.
	apiVersion     = "4.3.1"
	requestTimeout = 20 * time.Second
)

// Config configures the server.
type Config struct {
	NodeID  int32
	Version string
	// ClusterID returns the ID that Kafka's clients see, or "" if that is not known.
	ClusterID func() string
}

type server struct {
	cfg     Config
	api     *route.API
	runtime *connect.Runtime
}

// Sections returns the HTTP server's routes. The API authorizes their requests.
func Sections(cfg Config, a *route.API, runtime *connect.Runtime) []httpserver.Section {
	s := &server{cfg, a, runtime}
	return []httpserver.Section{{Path: prefix + "/", Title: "Kafka Connect's REST API", Router: s}, {Path: prefix, Router: s}}
}

// response is a successful result. A nil body is not sent.
type response struct {
	status   int
	body     any
	location string
}

func ok(body any, err error) (response, error) {
	return response{status: http.StatusOK, body: body}, err
}

type endpoint struct {
	method, path string
	access       route.Access
	handle       func(*http.Request) (response, error)
}

func (s *server) routes() []endpoint {
	const one = "/connectors/{name}"
	return []endpoint{
		{http.MethodGet, "", route.Viewers, s.describeWorker},
		{http.MethodGet, "/health", route.Viewers, s.health},
		{http.MethodGet, "/connectors", route.Viewers, s.list},
		{http.MethodPost, "/connectors", route.Admins, s.create},
		{http.MethodGet, one, route.Admins, s.get},
		{http.MethodDelete, one, route.Admins, s.remove},
		{http.MethodGet, one + "/config", route.Admins, s.getConfig},
		{http.MethodPut, one + "/config", route.Admins, s.putConfig},
		{http.MethodPatch, one + "/config", route.Admins, s.patchConfig},
		{http.MethodGet, one + "/status", route.Viewers, s.status},
		{http.MethodGet, one + "/tasks", route.Admins, s.tasks},
		{http.MethodGet, one + "/tasks/{task}/status", route.Viewers, s.taskStatus},
		{http.MethodPost, one + "/tasks/{task}/restart", route.Admins, s.restartTask},
		{http.MethodPost, one + "/restart", route.Admins, s.restart},
		{http.MethodPut, one + "/pause", route.Admins, s.setTarget(connect.Paused, http.StatusAccepted)},
		{http.MethodPut, one + "/resume", route.Admins, s.setTarget(connect.Running, http.StatusAccepted)},
		{http.MethodPut, one + "/stop", route.Admins, s.setTarget(connect.Stopped, http.StatusNoContent)},
		{http.MethodGet, one + "/topics", route.Viewers, s.topics},
		{http.MethodPut, one + "/topics/reset", route.Admins, s.resetTopics},
		{http.MethodGet, one + "/offsets", route.Admins, s.offsets},
		{http.MethodPatch, one + "/offsets", route.Admins, s.alterOffsets},
		{http.MethodDelete, one + "/offsets", route.Admins, s.resetOffsets},
		{http.MethodGet, "/connector-plugins", route.Viewers, s.plugins},
		{http.MethodGet, "/connector-plugins/{plugin}/config", route.Viewers, s.pluginConfig},
		{http.MethodPut, "/connector-plugins/{plugin}/config/validate", route.Admins, s.validate},
	}
}

// Handler implements httpserver.Router.
func (s *server) Handler(gate httpserver.Gate) http.Handler {
	mux := sync.OnceValue(func() *http.ServeMux { return s.newMux(gate) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = strings.TrimSuffix(r.URL.Path, "/"), strings.TrimSuffix(r.URL.RawPath, "/")
		mux().ServeHTTP(w, r)
	})
}

func (s *server) newMux(gate httpserver.Gate) *http.ServeMux {
	mux, allowed := http.NewServeMux(), map[string][]string{}
	for _, x := range s.routes() {
		allowed[x.path] = append(allowed[x.path], x.method)
		mux.HandleFunc(x.method+" "+prefix+x.path, func(w http.ResponseWriter, r *http.Request) { s.serve(gate, &x, w, r) })
	}
	for path, methods := range allowed {
		mux.HandleFunc(prefix+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Allow", strings.Join(methods, ", "))
			fail(w, route.WithStatus(http.StatusMethodNotAllowed, errors.New("HTTP 405 Method Not Allowed")))
		})
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fail(w, notFound("HTTP 404 Not Found")) })
	return mux
}

func (s *server) serve(gate httpserver.Gate, x *endpoint, w http.ResponseWriter, r *http.Request) {
	access := x.access
	if expands(r, "info") { // that includes the settings
		access = route.Admins
	}
	ctx, err := s.api.Authorize(gate, access, w, r)
	if err != nil {
		fail(w, err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r.Body = http.MaxBytesReader(w, r.Body, limits.ConnectBodyBytesMax)
	result, err := x.handle(r.WithContext(ctx))
	switch name := r.PathValue("name"); {
	case errors.Is(err, connect.ErrNotFound):
		fail(w, notFound("Connector %.200s not found", name))
	case err != nil:
		fail(w, err)
	default:
		write(w, result)
	}
}

func notFound(format string, args ...any) error {
	return route.Errorf(http.StatusNotFound, "not_found", format, args...)
}

func fail(w http.ResponseWriter, err error) {
	p := route.ProblemOf(connectapi.ProblemOf(err))
	if p.Status == http.StatusTooManyRequests || p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "5")
	}
	write(w, response{status: int(p.Status), body: object{"error_code": p.Status, "message": p.Message}})
}

// object is a JSON object of a response.
type object = map[string]any

func write(w http.ResponseWriter, r response) {
	var line []byte
	if r.body != nil {
		var err error
		if line, err = route.Line(r.body); err != nil {
			fail(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
	}
	if r.location != "" {
		w.Header().Set("Location", r.location)
	}
	w.WriteHeader(r.status)
	_, _ = w.Write(line) // it fails only if the client has disconnected
}

// readBody decodes a request's JSON. As in Kafka Connect, the Content-Type header may be absent.
func readBody(r *http.Request, into any) error {
	if header := r.Header.Get("Content-Type"); header != "" {
		if mediaType, _, _ := mime.ParseMediaType(header); mediaType != "application/json" {
			return route.WithStatus(http.StatusUnsupportedMediaType, errors.New("send the body with the header Content-Type: application/json"))
		}
	}
	data, err := io.ReadAll(r.Body)
	if err == nil {
		data, err = route.Text(data)
	}
	if err != nil {
		return err
	}
	return route.DecodeJSON(data, into)
}

func (s *server) describeWorker(*http.Request) (response, error) {
	return ok(object{"version": apiVersion, "commit": "cairn-" + s.cfg.Version, "kafka_cluster_id": s.cfg.ClusterID()}, nil)
}

func (s *server) health(r *http.Request) (response, error) {
	if _, err := s.runtime.List(r.Context()); err != nil {
		//nolint:nilerr // the body reports the error
		return response{status: http.StatusServiceUnavailable, body: object{"status": "unhealthy", "message": err.Error()}}, nil
	}
	return ok(object{"status": "healthy", "message": "The node is ready to handle requests."}, nil)
}
