package orders

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/fleet/trial"
)

// linkID is the kind and the ID of the table [fleet].
const linkID = "fleet"

// mergeLink returns the link's settings with those of an order. The owner has neither the site's
// password nor its identity, so an order names only what changes. An empty value removes a setting.
func (r *Runner) mergeLink(changes map[string]string, fixed ...string) (map[string]string, error) {
	all, err := r.settings.All()
	if err != nil {
		return nil, err
	}
	stored, merged := all[""], map[string]string{}
	maps.Copy(merged, stored)
	for key, value := range changes {
		if value != resource.Hidden && value != strings.TrimRight(stored[key], "\r\n") { // a file's last newline is dropped
			merged[key] = value
		}
	}
	if merged["absent"] != "" || strings.TrimSpace(merged[order.KeysSetting]) == "" {
		return nil, trial.Refuse("an order cannot remove [fleet] or its keys, because the site could get no further order")
	}
	for _, key := range append(fixed, "site", order.IdentitySetting) {
		if strings.TrimSpace(merged[key]) != strings.TrimSpace(stored[key]) {
			return nil, trial.Refuse("this order cannot change the setting %s of [fleet]; remove that line, since an order keeps the settings that [fleet] omits", key)
		}
	}
	return resource.Compact(merged), nil
}

// withLink returns a file's tables, with all settings in its [fleet]. An outdated file must not bring
// back a retired key.
func (r *Runner) withLink(tables []api.SiteTable) (_ []api.SiteTable, err error) {
	tables = slices.Clone(tables)
	if i := slices.IndexFunc(tables, func(t api.SiteTable) bool { return t.Kind == linkID }); i >= 0 {
		tables[i].Values, err = r.mergeLink(tables[i].Values, order.KeysSetting)
	}
	return tables, err
}

// testLink refuses new settings that fail twice while the old ones work.
func (r *Runner) testLink(ctx context.Context, values map[string]string) error {
	if r.link.Test(ctx, values) == nil {
		return nil
	}
	if err := r.link.Probe(ctx); err != nil {
		return fmt.Errorf("neither the old nor the new settings reach the centre: %w", err)
	}
	if err := r.link.Test(ctx, values); err != nil {
		return trial.Refuse("the new settings of [fleet] do not work: %v", err)
	}
	return nil
}

func (r *Runner) rotate(ctx context.Context, changes map[string]string) error {
	values, err := r.mergeLink(changes)
	if err == nil {
		err = r.testLink(ctx, values)
	}
	if err != nil {
		return err
	}
	if err := r.settings.Put(ctx, "", values); err != nil {
		return err
	}
	// A site file that owns [fleet] adopts the new values. If that fails, they only count as drift.
	adoption := site{Runner: r, body: &order.Body{Site: &api.SiteRequest{Tables: []api.SiteTable{{Kind: linkID}}}}}
	_ = adoption.Apply(ctx, false)
	return nil
}
