package table

import (
	"context"
	"encoding/json"
	"errors"
	"path"

	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/settings"
)

// settingsBytesMax limits a row. It leaves room for certificate chains.
const settingsBytesMax = 64 << 10

// The errors of Settings.
var (
	ErrNotFound = errors.New("no such settings are stored")
	ErrExists   = errors.New("other settings are already stored under this name")
)

// Settings is a table whose rows are the values of a schema's settings, including the secrets. A row
// is one JSON object. Change the fields only before the first use.
type Settings struct {
	Table[resource.Values]
	// Schema validates a row. Its name is that of the site file's table.
	Schema settings.Schema
	// Compare, if not nil, replaces the validation by Schema. It returns the values to store for next,
	// and the keys whose meaning differs from old, which may be nil or invalid.
	Compare func(name string, old, next resource.Values) (store resource.Values, changed []string, _ error)
	// Loss tells the user of a site file what a deletion destroys.
	Loss string
	// UpdateLoss, if not nil, does the same for an update, or returns "". Identity is that of
	// resource.Kind.
	UpdateLoss func(have, want resource.Values) string
	Identity   []string
	// Admit, if not nil, checks valid values before they are written. Unlike Schema and Compare, it
	// does not apply to a row that stays as it is, or that a backup restores.
	Admit func(name string, values resource.Values) error
}

// NamedSettings returns a table with at most countMax rows. Its path must be below znode.PathSecret.
func NamedSettings(env *service.Env, parent string, countMax int, schema settings.Schema) *Settings {
	s := &Settings{Schema: schema, Loss: "deletes its settings and secrets"}
	s.Table = Table[resource.Values]{
		Ensemble: env.Ensemble, Path: parent, CountMax: countMax, Encode: EncodeJSON[resource.Values], Decode: DecodeJSON[resource.Values],
		CheckRestored: func(name string, values resource.Values) error {
			_, _, err := s.compare(name, nil, values)
			return err
		},
	}
	return s
}

// SingleSettings returns a table whose only row is the znode at the path, and has the name "". The
// znode's parent must be below znode.PathSecret, and have no other use.
func SingleSettings(env *service.Env, at string, schema settings.Schema) *Settings {
	s := NamedSettings(env, path.Dir(at), 1, schema)
	s.Single = path.Base(at)
	return s
}

// Config returns a row of this node's copy of the tree, or ErrNotFound. It fails without a quorum.
func (s *Settings) Config(name string) (settings.Config, error) {
	all, err := s.All()
	values, exists := all[name]
	switch {
	case err != nil:
		return settings.Config{}, err
	case !exists:
		return settings.Config{}, ErrNotFound
	}
	return s.Schema.ParseStored(values)
}

// Put validates the values, and creates or replaces a row. It writes nothing if the stored values have
// the same meaning. The error may join a *settings.SettingError for each wrong setting.
func (s *Settings) Put(ctx context.Context, name string, values resource.Values) error {
	return s.put(ctx, name, values, true)
}

// Create is like Put, but returns ErrExists instead of replacing a row.
func (s *Settings) Create(ctx context.Context, name string, values resource.Values) error {
	return s.put(ctx, name, values, false)
}

func (s *Settings) put(ctx context.Context, name string, values resource.Values, replace bool) error {
	if _, _, err := s.compare(name, nil, values); err != nil { // this needs no quorum
		return err
	}
	return s.Update(ctx, func(rows Rows) (change Change[resource.Values], _ error) {
		row, exists := rows[name]
		old, _ := s.Decode(name, row.Data) // an unreadable row differs
		store, changed, err := s.compare(name, old, values)
		switch {
		case err != nil, old != nil && len(changed) == 0:
		case exists && !replace:
			err = ErrExists
		default:
			err = s.admit(name, store)
			change.Put = map[string]resource.Values{name: store}
		}
		return change, err
	})
}

func (s *Settings) admit(name string, values resource.Values) error {
	if s.Admit == nil {
		return nil
	}
	return s.Admit(name, values)
}

func (s *Settings) compare(name string, old, next resource.Values) (store resource.Values, changed []string, err error) {
	if s.Compare != nil {
		return s.Compare(name, old, next)
	}
	if s.Single == "" {
		err = settings.CheckName(name)
	}
	if size := len(s.Encode(next)); size > settingsBytesMax {
		return nil, nil, settings.Invalid("settings", "they have %d bytes, and the limit is %d", size, settingsBytesMax)
	}
	after, invalid := s.Schema.ParseStored(next)
	if invalid != nil || err != nil {
		return nil, nil, errors.Join(err, invalid)
	}
	if before, err := s.Schema.ParseStored(old); err == nil {
		return next, before.Differences(after), nil
	}
	return next, resource.Keys(old, next), nil
}

// EncodeJSON is a Table.Encode, for a type that always encodes.
func EncodeJSON[T any](value T) []byte {
	data, _ := json.Marshal(value)
	return data
}

// DecodeJSON is a Table.Decode.
func DecodeJSON[T any](_ string, data []byte) (T, error) {
	var value, zero T
	if json.Unmarshal(data, &value) != nil { // the error could quote a secret
		return zero, errors.New("the stored value is not valid JSON")
	}
	return value, nil
}
