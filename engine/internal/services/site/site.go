// Package site is the service that stores the cluster's site name, by which people tell clusters apart.
//
// The name is the znode /cairn/site/name, which exists only while a name is set. Nodes of earlier
// releases replicate it without reading it. The package has no other state and starts no goroutine.
package site

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble/jute"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/servicekit/api"
	"cairn/engine/internal/servicekit/offer"
	"cairn/engine/internal/servicekit/resource"
	"cairn/engine/internal/servicekit/service"
	"cairn/engine/internal/storage/archive"
)

const (
	tablePath = "/cairn/site"
	namePath  = tablePath + "/name"
	// nameLengthMax is in characters. The route's schema repeats it.
	nameLengthMax = 64
)

// Site describes where a cluster runs.
type Site struct {
	Name string `json:"name" maxLength:"64" doc:"Text on one line, such as Plant Linz. Empty if no name is set."`
}

type routes struct{ store *metastore.Store }

// Open implements service.Open.
func Open(_ service.Config, env *service.Env) (service.Service, error) {
	s := routes{metastore.New(env.Ensemble)}
	name, err := follow(s.store)
	return service.Service{Routes: s.add, Backup: backup{tablePath}, Kinds: []*resource.Kind{s.kind()}, Offers: offer.Set{name}}, err
}

// Name returns the name in this node's copy of the tree, or "" if none is set.
func Name(store *metastore.Store) (string, error) {
	data, err := store.Read(namePath)
	return string(data), err
}

func (s routes) add(t *api.Table) {
	api.Handle(t, api.Route{ID: "getSite", Method: http.MethodGet, Path: "/site", Tag: "Status", Access: api.Users, Summary: "Get the cluster's site name"}, s.get)
	api.Handle(t, api.Route{
		ID: "setSite", Method: http.MethodPut, Path: "/site", Tag: "Status", Access: api.Admins, Summary: "Set the cluster's site name",
		Description: "Surrounding spaces are dropped. An empty name removes it.",
	}, s.set)
}

func (s routes) get(context.Context, *struct{}) (Site, error) {
	name, err := Name(s.store)
	if err != nil {
		return Site{}, api.WithStatus(http.StatusServiceUnavailable, err)
	}
	return Site{name}, nil
}

func (s routes) set(ctx context.Context, in *struct{ Body Site }) (Site, error) {
	name := strings.TrimSpace(in.Body.Name)
	if err := checkName(name); err != nil {
		return Site{}, api.Invalid("%v", err)
	}
	if name != "" {
		return Site{name}, api.ChangeProblem(s.store.WriteIdempotent(ctx, metastore.Upsert(namePath, []byte(name))...))
	}
	err := s.store.WriteIdempotent(ctx, jute.Op{Type: jute.OpDelete, Path: namePath, Version: -1})
	if errors.Is(err, catalog.ErrNoNode) {
		return Site{}, nil
	}
	return Site{}, api.ChangeProblem(err)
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

// backup is the service's ownstate.Part.
type backup struct{ ownstate.Table }

// Validate implements ownstate.Part.
func (b backup) Validate(z archive.Znode) error {
	if err := b.Table.Validate(z); err != nil || z.Path != namePath {
		return err
	}
	return checkName(string(z.Data))
}
