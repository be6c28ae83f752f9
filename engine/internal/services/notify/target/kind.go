package target

import (
	"context"
	"encoding/json"
	"fmt"

	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/servicekit/resource"
	"cairn/engine/internal/servicekit/settingskind"
)

// Kinds adapts the targets to the site file's tables [notification.NAME].
func (s Store) Kinds() []*resource.Kind {
	return settingskind.Store{
		Table: "notification", CountMax: CountMax, Settings: Settings, All: s.values, Changed: changed, Delete: s.Delete,
		Loss: "deletes the target's secret address",
		Put: func(ctx context.Context, name string, values resource.Values) error {
			t, err := Parse(name, values)
			if err != nil {
				return err
			}
			return s.Put(ctx, t, true)
		},
	}.Kinds()
}

func (s Store) values() (map[string]resource.Values, error) {
	var rows ownstate.Rows
	err := s.Tree.View(func(t *znode.Tree) { rows = rowsIn(t) })
	all := map[string]resource.Values{}
	for name, data := range rows {
		var r record
		if json.Unmarshal(data, &r) != nil { // the error could quote a secret
			return nil, fmt.Errorf("the stored definition of %s is not valid JSON", name)
		}
		all[name] = r.Config
	}
	return all, err
}

func changed(name string, old, next resource.Values) ([]string, error) {
	after, err := Parse(name, next)
	if err != nil {
		return nil, err
	}
	if before, _ := Parse(name, old); before != nil {
		return before.Differences(after), nil
	}
	return resource.Keys(old, next), nil
}
