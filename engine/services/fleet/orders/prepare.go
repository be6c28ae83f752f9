package orders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/trial"
)

// remainsMax is how many of the changes that a revert leaves are named.
const remainsMax = 6

// Prepare implements trial.Site.
func (s *site) Prepare(ctx context.Context) (b trial.Baseline, _ error) {
	changes, err := accepted(s.submit(ctx, true, true))
	if err != nil || len(changes) == 0 {
		return trial.Baseline{Unchanged: true}, err
	}
	for _, c := range changes { // an incomplete file would stop every site's data, and look healthy
		if c.Table == resource.NoTable && c.Changed("state") && !slices.Contains(s.body.Site.AllowLoss, c.Resource) {
			return b, trial.Refuse("the file omits %s, which would pause it; add its table, or name it with --allow-loss", c.Resource)
		}
	}
	if _, err := accepted(s.submit(ctx, true, false)); err != nil {
		return b, fmt.Errorf("the file must work without its deletions and irreversible changes, which come last: %w", err)
	}
	problems, err := s.Problems(ctx)
	if err != nil {
		return b, err
	}
	changesLink := slices.ContainsFunc(changes, func(c *resource.Change) bool { return c.Resource == linkID && !c.ComesLast() })
	for _, c := range changes {
		if changesLink && c.Want["bootstrap.servers"] == fleet.Servers {
			continue // its test would use the old link, so only the trial can tell
		}
		if err := s.test(ctx, c); err != nil {
			return b, err
		}
	}
	// The order may have come over an old connection, and may be the repair for new ones.
	if p := problems[linkID]; p != nil && !slices.ContainsFunc(changes, func(c *resource.Change) bool { return c.Resource == linkID }) {
		return b, errors.New(p[0].Text)
	}
	if b, err = baselineOf(changes, problems); err != nil {
		return b, err
	}
	b.Access = s.savedAccess(changes)
	if len(table.EncodeJSON(b)) > order.BytesMax {
		return b, trial.Refuse("the settings to save for a revert exceed %d KiB: change fewer connectors at once", order.BytesMax>>10)
	}
	return b, nil
}

// test refuses a connector's new settings only if they fail twice while the old ones work.
func (s *site) test(ctx context.Context, c *resource.Change) error {
	t := c.Kind.Trial
	switch {
	case c.Resource == linkID:
		return s.testLink(ctx, c.Want) // withLink has given every secret
	case t == nil || t.Test == nil || c.Have == nil || c.Want == nil:
		return nil
	}
	if suspect := t.Test(ctx, c.Name, c.Want) != nil && t.Test(ctx, c.Name, c.Have) == nil; !suspect {
		return nil
	}
	if err := t.Test(ctx, c.Name, c.Want); err != nil {
		return trial.Refuse("the new settings of %s do not work: %v", c.Resource, err)
	}
	return nil
}

func baselineOf(changes []*resource.Change, problems map[string][]resource.Problem) (b trial.Baseline, err error) {
	b.Watched = watched(changes, problems)
	var remains []string
	for _, c := range changes {
		saved := api.SiteTable{Kind: c.Kind.Name, Name: c.Name}
		switch t := c.Kind.Trial; {
		case c.ComesLast() || !c.Writes():
		case c.Kind.Grantee != nil:
			if text := "the ACLs of " + cmp.Or(c.Kind.Grantee(c.Have), c.Kind.Grantee(c.Want)); !slices.Contains(remains, text) {
				remains = append(remains, text)
			}
		case c.Resource == linkID && problems[linkID] != nil: // going back would cut the site off
			remains = append(remains, c.Resource)
		case t != nil && c.Have != nil:
			if saved.Values, err = t.Reveal(c.Name, c.Have); err != nil {
				return b, err
			}
		case t != nil && c.Kind.Leave != nil: // deleting a new connector would lose its position
			saved.Values, remains = c.Kind.Leave(c.Want), append(remains, c.Resource+" (paused)")
		default:
			remains = append(remains, c.Resource)
		}
		if saved.Values != nil {
			b.Saved = append(b.Saved, saved)
		}
	}
	b.Remains = strings.Join(remains[:min(len(remains), remainsMax)], ", ")
	if len(remains) > remainsMax {
		b.Remains += fmt.Sprintf(" and %d more", len(remains)-remainsMax)
	}
	return b, nil
}

// watched returns the link, the clients and the connectors that work. If the file removes such a
// connector, its new connectors may be the replacement, and must work too.
func watched(changes []*resource.Change, problems map[string][]resource.Problem) map[string][]string {
	all := map[string][]string{linkID: {}}
	for id, list := range problems {
		if slices.ContainsFunc(list, func(p resource.Problem) bool { return !p.Past }) {
			continue
		}
		all[id] = []string{}
		for _, p := range list {
			all[id] = append(all[id], p.Code)
		}
	}
	if !slices.ContainsFunc(changes, func(c *resource.Change) bool { return c.Kind.Grantee != nil || c.Kind.Name == userKind }) {
		delete(all, trial.Clients) // the file cannot be the cause
	}
	replaces := slices.ContainsFunc(changes, func(c *resource.Change) bool {
		return all[c.Resource] != nil && (c.Want == nil || c.Changed("state"))
	})
	for _, c := range changes {
		if replaces && c.Have == nil && c.Kind.Trial != nil {
			all[c.Resource] = []string{}
		}
	}
	return all
}
