// Package site is the service that stores the cluster's site name, by which people tell clusters apart.
//
// The name is the znode /cairn/site/name, which exists only while a name is set. Nodes of earlier
// releases replicate it without reading it. The package has no other state and starts no goroutine.
package site

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
)

// nameLengthMax is in characters. The route's schema repeats it.
const nameLengthMax = 64

// Site describes where a cluster runs.
type Site struct {
	Name string `json:"name" maxLength:"64" doc:"Text on one line, such as Plant Linz. Empty if no name is set."`
}

type routes struct{ store *table.Table[string] }

// Open implements service.Open.
func Open(_ service.Config, env *service.Env) (service.Service, error) {
	s := routes{&table.Table[string]{
		Ensemble: env.Ensemble, Path: "/cairn/site", Single: "name",
		Encode:        func(name string) []byte { return []byte(name) },
		Decode:        func(_ string, data []byte) (string, error) { return string(data), nil },
		CheckRestored: func(_, name string) error { return checkName(name) },
	}}
	var current atomic.Pointer[string]
	_, err := s.store.Follow(func(rows table.Rows) { current.Store(new(string(rows[""].Data))) })
	name := service.SiteName(func() string { return *current.Load() })
	return service.Service{Routes: s.add, Backup: s.store, Kinds: []*resource.Kind{s.kind()}, Offers: offer.Set{name}}, err
}

func (s routes) add(t *route.Table) {
	route.Handle(t, route.Route{ID: "getSite", Method: http.MethodGet, Path: "/site", Tag: "Status", Access: route.Users, Summary: "Get the cluster's site name"}, s.get)
	route.Handle(t, route.Route{
		ID: "setSite", Method: http.MethodPut, Path: "/site", Tag: "Status", Access: route.Admins, Summary: "Set the cluster's site name",
		Description: "Surrounding spaces are dropped. An empty name removes it.",
	}, s.set)
}

func (s routes) get(context.Context, *struct{}) (Site, error) {
	all, err := s.store.All()
	if err != nil {
		return Site{}, route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return Site{all[""]}, nil
}

func (s routes) set(ctx context.Context, in *struct{ Body Site }) (Site, error) {
	name := strings.TrimSpace(in.Body.Name)
	if err := checkName(name); err != nil {
		return Site{}, route.Invalid("%v", err)
	}
	if name != "" {
		return Site{name}, route.ChangeProblem(s.store.Put(ctx, "", name))
	}
	_, err := s.store.Delete(ctx, "")
	return Site{}, route.ChangeProblem(err)
}

func checkName(name string) error {
	breaksLine := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) }
	switch length := utf8.RuneCountInString(name); {
	case length > nameLengthMax:
		return fmt.Errorf("the site name has %d characters, and at most %d are allowed", length, nameLengthMax)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, breaksLine):
		return fmt.Errorf("the site name is %q; want one line of UTF-8 text without control characters", name)
	}
	return nil
}
