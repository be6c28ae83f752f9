package site

import (
	"cmp"
	"context"
	"strings"

	"cairn/engine/servicekit/resource"
)

// kind adapts the name to the site file's table [site].
func (s routes) kind() *resource.Kind {
	put := func(ctx context.Context, _ *resource.Run, c *resource.Change) error {
		_, err := s.set(ctx, &struct{ Body Site }{Site{c.Want["name"]}})
		return err
	}
	return &resource.Kind{
		Name: resource.SiteKind, Single: true, Identity: []string{"name"}, Put: put, Delete: put,
		Read: func(context.Context) (map[string]resource.Values, error) {
			all, err := s.store.All()
			if all[""] == "" {
				return nil, err
			}
			return map[string]resource.Values{"": {"name": all[""]}}, nil
		},
		Resolve: func(_ string, _, want resource.Values) error {
			want["name"] = strings.TrimSpace(want["name"])
			if err := cmp.Or(resource.OnlyKeys(want, "name"), checkName(want["name"])); err != nil || want["name"] != "" {
				return err
			}
			return resource.Invalid("name", "the name is empty")
		},
	}
}
