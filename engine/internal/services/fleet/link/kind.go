package link

import (
	"context"

	"cairn/engine/internal/servicekit/resource"
	"cairn/engine/internal/servicekit/settings"
	"cairn/engine/internal/servicekit/settingskind"
)

// Kinds adapts the link to the site file's table [fleet].
func (s Store) Kinds() []*resource.Kind {
	return settingskind.Store{
		Table: "fleet", CountMax: 1, All: s.values, Loss: "ends the reports, and deletes the site's copy of its login",
		Settings: func() []settings.Setting { return Type().Settings },
		Changed: func(_ string, old, next resource.Values) ([]string, error) {
			if _, err := Settings(next).Parse(); err != nil {
				return nil, err
			}
			return Settings(old).Changed(next), nil
		},
		Put:    func(ctx context.Context, _ string, values resource.Values) error { return s.Put(ctx, values) },
		Delete: func(ctx context.Context, _ string) error { return s.Delete(ctx) },
	}.Kinds()
}

func (s Store) values() (map[string]resource.Values, error) {
	data, err := s.tree.Read(Path)
	if len(data) == 0 {
		return nil, err
	}
	settings, err := Decode(data)
	return map[string]resource.Values{"": settings}, err
}
