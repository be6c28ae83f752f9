package uplink

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/services/connect/delivery"
)

// restoredRegistry has one subject, and was restored from a backup whose highest ID is 2.
type restoredRegistry struct {
	lookup.Reader
	ids map[int32]int32 // by version
}

func (r restoredRegistry) ByVersion(_ context.Context, _ string, version int32) (lookup.Schema, lookup.Version, error) {
	if id, ok := r.ids[version]; ok {
		return lookup.Schema{}, lookup.Version{ID: id}, nil
	}
	return lookup.Schema{}, lookup.Version{}, lookup.ErrNotFound
}

func (restoredRegistry) ByID(_ context.Context, id int32) (lookup.Schema, error) {
	if id > 2 {
		return lookup.Schema{}, errors.Join(lookup.ErrNotFound, lookup.ErrLost)
	}
	return lookup.Schema{}, lookup.ErrNotFound
}

func TestACopyOverwritesNoLostVersion(t *testing.T) {
	type version struct {
		origin     string
		number, id int32 // an ID of 0 deletes the version
	}
	for name, c := range map[string]struct {
		target []version
		local  map[int32]int32
		want   error
	}{
		"complete":              {[]version{{"old", 1, 1}}, map[int32]int32{1: 1, 2: 500_000}, nil},
		"lost":                  {[]version{{"old", 1, 1}, {"old", 2, 3}}, map[int32]int32{1: 1}, errLostVersion},
		"replaced":              {[]version{{"old", 2, 3}}, map[int32]int32{2: 500_000}, errLostVersion},
		"imported":              {[]version{{"old", 2, 3}}, map[int32]int32{2: 3}, nil},
		"deleted here":          {[]version{{"old", 2, 2}}, nil, nil},
		"deleted at the target": {[]version{{"old", 2, 3}, {"old", 2, 0}}, map[int32]int32{2: 500_000}, nil},
		"sent since":            {[]version{{"new", 2, 500_000}}, map[int32]int32{2: 500_001}, nil},
	} {
		var f formerVersions
		for _, v := range c.target {
			r := &delivery.Record{
				Key:     fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"s","version":%d}`, v.number),
				Headers: []batch.HeaderField{{Key: pathHeader, Value: []byte(v.origin)}},
			}
			if v.id > 0 {
				r.Value = fmt.Appendf(nil, `{"subject":"s","version":%d,"id":%d}`, v.number, v.id)
			}
			f.observe(r, []string{"old"})
		}
		if err := f.check(t.Context(), restoredRegistry{ids: c.local}); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
