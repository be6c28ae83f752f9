package route

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/httpserver"
)

// Prefix is the path below which the API is served.
const Prefix = v1.Prefix

// requestTimeout is the default timeout of a route that is not a stream.
const requestTimeout = 15 * time.Second

// Access is a route's rule for who may call it. Every rule but Public requires a login once the
// cluster has users.
type Access uint8

// The access rules. The zero value is the strictest.
const (
	// Admins requires the admin role or, until the first user exists, a local account that may open the Unix socket.
	Admins Access = iota
	// Viewers requires the viewer or the admin role.
	Viewers
	// Kafka and ZooKeeper leave the decision to that server, which sees the caller as its client.
	Kafka
	ZooKeeper
	// Users admits every user.
	Users
	Public
)

// String returns the rule's name in the OpenAPI document.
func (a Access) String() string {
	return [...]string{"admin", "viewer", "kafka", "zookeeper", "user", "public"}[a]
}

// section returns the rule in the HTTP server's terms.
func (a Access) section() *httpserver.Section {
	switch a {
	case Admins:
		return &httpserver.Section{For: httpserver.Admins}
	case Viewers:
		return &httpserver.Section{For: httpserver.Viewers}
	case Public:
		return &httpserver.Section{For: httpserver.Public}
	}
	return &httpserver.Section{For: httpserver.Users}
}

// Route describes one operation.
type Route struct {
	// ID is the unique operationId.
	ID string
	// Path is a pattern of http.ServeMux, relative to Prefix.
	Method, Path string
	// Tag groups routes in the reference. Description is optional.
	Tag, Summary, Description string
	Access                    Access
	// Status is the status of a success. The default is 200, or 204 if the result is None.
	Status int
	// BodyBytesMax overrides the default limit on the request body.
	BodyBytesMax int64
	// Produces means that the route produces its body, and needs memory only in proportion to that.
	Produces bool
	// Timeout is the deadline of the handler's context. The default is 15 seconds; streams and
	// downloads have none.
	Timeout time.Duration
	// Optional means that clients have a slower route to fall back to. The node responds with busy at
	// once, rather than give this route one of its last slots.
	Optional bool
	// NeedsLeader makes a GET route wait for the end of an election, as a change does.
	NeedsLeader bool
	// Consumes lists the media types of a RawBody, for the OpenAPI document.
	Consumes []string
	// File, if not empty, is the name under which a browser saves a stream. It allows download tickets,
	// as every route of HandleDownload does.
	File string
}

// None is the result of a route that responds without a body.
type None struct{}

// Table is the list of routes.
type Table struct {
	mux        *http.ServeMux
	files      *http.ServeMux // the routes for which tickets are issued
	serve      func(*operation, http.ResponseWriter, *http.Request)
	operations []*operation
}

// operation is a registered route.
type operation struct {
	Route
	// The schemas of all routes would take 4 MB, so a route builds those of its input on first use.
	input    func() *input
	inType   reflect.Type
	content  content
	stream   bool
	download bool
	// call runs the handler and writes a successful response. The argument in is a pointer to the
	// handler's input type.
	call func(ctx context.Context, out *response, in any) error
}

// content describes a successful response for the OpenAPI document, and registers its schemas.
type content func(huma.Registry) map[string]*huma.MediaType

// untyped describes a response that has one of the media types, and no schema.
func untyped(mediaTypes ...string) content {
	return func(huma.Registry) map[string]*huma.MediaType {
		all := map[string]*huma.MediaType{}
		for _, mediaType := range mediaTypes {
			all[mediaType] = &huma.MediaType{}
		}
		return all
	}
}

// Handle adds a route whose response is one JSON value of type Out.
//
// In is a struct. Its fields with a tag path, query or header are parameters, and the tags that huma
// defines for schemas constrain them. A field named Body is the JSON body, which is optional if the
// field is a pointer. A field named RawBody, of type []byte or io.Reader, gets any other body.
//
// Handle panics if the route conflicts with another. If In has a field of an unsupported type, the
// route and the OpenAPI document panic.
func Handle[In, Out any](t *Table, r Route, handler func(context.Context, *In) (Out, error)) {
	t.addJSON(r, reflect.TypeFor[In](), reflect.TypeFor[Out](), func(ctx context.Context, in any) (any, error) { return handler(ctx, in.(*In)) })
}

func (t *Table) addJSON(r Route, in, out reflect.Type, handler func(context.Context, any) (any, error)) {
	empty, body := out == reflect.TypeFor[None](), func(schemas huma.Registry) map[string]*huma.MediaType {
		return map[string]*huma.MediaType{"application/json": {Schema: schemas.Schema(out, true, r.ID+"Response")}}
	}
	if empty {
		r.Status, body = cmp.Or(r.Status, http.StatusNoContent), untyped()
	}
	r.Timeout = cmp.Or(r.Timeout, requestTimeout)
	op := &operation{Route: r}
	op.call = func(ctx context.Context, w *response, in any) error {
		result, err := handler(ctx, in)
		switch {
		case err != nil:
			return err
		case empty:
			w.writeEmpty(op.Status)
			return nil
		}
		return w.writeJSON(op.Status, "application/json", result)
	}
	t.add(op, in, body)
}

func (t *Table) add(op *operation, in reflect.Type, body content) {
	op.Status = cmp.Or(op.Status, http.StatusOK)
	if op.Access == Kafka || op.Access == ZooKeeper {
		op.BodyBytesMax = cmp.Or(op.BodyBytesMax, limits.APIBodyBytesMax)
	}
	op.BodyBytesMax = cmp.Or(op.BodyBytesMax, limits.APISmallBodyBytesMax)
	op.input = sync.OnceValue(func() *input { return newInput(newRegistry(), in, op.ID) })
	op.inType, op.content, t.operations = in, body, append(t.operations, op)
	if op.download || op.File != "" {
		t.files.Handle(op.Method+" "+op.Path, fileRoute{op})
	}
	t.mux.HandleFunc(op.Method+" "+Prefix+op.Path, func(w http.ResponseWriter, r *http.Request) { t.serve(op, w, r) })
}

// With returns a route of the group that r describes. The path is relative to r's.
func (r Route) With(id, method, path, summary, description string) Route {
	r.ID, r.Method, r.Path, r.Summary, r.Description = id, method, r.Path+path, summary, description
	return r
}
