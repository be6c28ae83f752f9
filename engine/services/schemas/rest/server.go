// Package rest serves the REST API that Confluent's Schema Registry has established, for existing
// serializers and tools. docs/reference/schemas.md lists the differences.
//
// It only translates between HTTP and package registry, and starts no goroutine.
package rest

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/schemas/registry"
	"cairn/engine/services/schemas/subjects"
)

const requestTimeout = 15 * time.Second

// Server implements httpserver.Router.
type Server struct {
	Registry *registry.Registry
	API      *route.API
	Host     *host.Host
	// Requests counts the responses by the first digit of their status.
	Requests [6]atomic.Int64

	persistent persistent
}

// handler returns the body of a successful response.
type handler func(context.Context, *request) (any, error)

// methods are the handlers of one path.
type methods map[string]handler

func routes() map[string]methods {
	const (
		get, post, put, remove = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete

		subject = "/subjects/{subject}"
		version = subject + "/versions/{version}"
	)
	config, mode := methods{get: getConfig, put: putConfig, remove: deleteConfig}, methods{get: getMode, put: putMode, remove: deleteMode}
	return map[string]methods{
		"/{$}":      {get: constant(object{}), post: constant(object{})},
		"/contexts": {get: constant([]string{"."})},

		"/schemas":                   {get: listSchemas},
		"/schemas/types":             {get: constant([]string{"JSON", "PROTOBUF", "AVRO"})},
		"/schemas/ids/{id}":          {get: getSchema},
		"/schemas/ids/{id}/schema":   {get: textOf(getSchema)},
		"/schemas/ids/{id}/subjects": {get: listSubjectsOfID},
		"/schemas/ids/{id}/versions": {get: listVersionsOfID},
		"/schemas/guids/{guid}":      {get: getSchema},
		"/schemas/guids/{guid}/ids":  {get: listIDsOfGUID},

		"/subjects":               {get: listSubjects},
		subject:                   {post: findVersion, remove: deleteVersions},
		subject + "/versions":     {get: listVersions, post: register},
		version:                   {get: getVersion, remove: deleteVersions},
		version + "/schema":       {get: textOf(getVersion)},
		version + "/referencedby": {get: listReferrers},

		"/compatibility" + subject + "/versions": {post: checkCompatibility},
		"/compatibility" + version:               {post: checkCompatibility},

		"/config": config, "/config/{subject}": config, "/mode": mode, "/mode/{subject}": mode,
	}
}

// Handler implements httpserver.Router.
func (s *Server) Handler(gate httpserver.Gate) http.Handler {
	mux := http.NewServeMux()
	for path, handlers := range routes() {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			body, err := s.serve(gate, handlers, w, r)
			s.respond(w, body, err)
		})
	}
	// Clients probe for features such as /associations. They go on after 404, but not after 403.
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { s.respond(w, nil, errStatus(http.StatusNotFound)) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mediaType, h := negotiate(strings.Join(r.Header.Values("Accept"), ",")), w.Header()
		h.Set("Content-Type", cmp.Or(mediaType, versionedType))
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		if mediaType == "" {
			s.respond(w, nil, errStatus(http.StatusNotAcceptable))
			return
		}
		mux.ServeHTTP(w, withoutOuterSlashes(r))
	})
}

func (s *Server) serve(gate httpserver.Gate, handlers methods, w http.ResponseWriter, r *http.Request) (any, error) {
	handle := handlers[strings.Replace(r.Method, http.MethodHead, http.MethodGet, 1)]
	if handle == nil {
		for method := range handlers {
			w.Header().Add("Allow", method)
		}
		return nil, errStatus(http.StatusMethodNotAllowed)
	}
	ctx, err := s.API.Authorize(gate, route.Users, w, r)
	if err != nil && r.Header.Get("Authorization") == "" && route.ProblemOf(err).Status == http.StatusUnauthorized {
		err = route.Errorf(http.StatusUnauthorized, "", "The schema registry needs a login: set basic.auth.user.info=USER:PASSWORD in the client")
	}
	if err != nil {
		return nil, err
	}
	if !r.Close && !s.persistent.admit(r.RemoteAddr, time.Now()) {
		w.Header().Set("Connection", "close")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	principal := &route.CallerOf(ctx).Principal
	session, err := s.Registry.As(principal)
	if err != nil {
		return nil, err
	}
	if r.ContentLength > limits.APIBodyBytesMax {
		return nil, &http.MaxBytesError{Limit: limits.APIBodyBytesMax}
	}
	r.Body = http.MaxBytesReader(w, r.Body, limits.APIBodyBytesMax)
	if r.ContentLength < 0 || r.ContentLength > limits.APISmallBodyBytesMax {
		lease, err := s.Host.Begin(ctx, host.Request{Principal: *principal}) // limits the large bodies in memory
		if err != nil {
			return nil, err
		}
		defer lease.End()
	}
	q := &request{Session: session, http: r, query: r.URL.Query(), subject: r.PathValue("subject")}
	if err := q.parsePath(); err != nil {
		return nil, err
	}
	return handle(ctx, q)
}

func (s *Server) respond(w http.ResponseWriter, body any, err error) {
	status := http.StatusOK
	if code := subjects.CodeOf(err); code != 0 {
		status, body = code.Status(), object{"error_code": code, "message": err.Error()}
	} else if err != nil {
		p := route.ProblemOf(err)
		status, body = int(p.Status), object{"error_code": p.Status, "message": p.Message}
	}
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "2")
	}
	s.Requests[status/100].Add(1)
	w.WriteHeader(status)
	_ = writeBody(w, body) // it fails only if the client has disconnected
}

func constant(body any) handler {
	return func(context.Context, *request) (any, error) { return body, nil }
}

func errStatus(status int) error {
	return route.Errorf(status, "", "HTTP %d %s", status, http.StatusText(status))
}

func errUnprocessable(message string) error {
	return route.WithStatus(http.StatusUnprocessableEntity, errors.New(message))
}
