package series

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"testing"

	"cairn/engine/storage/backup/objects"
)

// restricted is a store whose listings fail or omit a name.
type restricted struct {
	*memory
	listErr error
	hidden  string
}

func (r restricted) List(ctx context.Context, folder string) ([]objects.Entry, error) {
	entries := must(r.memory.List(ctx, folder))
	return slices.DeleteFunc(entries, func(e objects.Entry) bool { return path.Join(folder, e.Name) == r.hidden }), r.listErr
}

func TestRunIsConfirmedOnlyIfARestoreCouldReadIt(t *testing.T) {
	for name, c := range map[string]struct {
		change func(s *site, r *restricted, pack string)
		want   Confirmation
		damage int
		err    error
	}{
		"intact":                                 {change: func(*site, *restricted, string) {}},
		"archived pack":                          {change: func(_ *site, r *restricted, pack string) { r.archived = pack }, damage: 1},
		"missing pack":                           {change: func(_ *site, r *restricted, pack string) { delete(r.objects, pack) }, damage: 1},
		"empty pack":                             {change: func(_ *site, r *restricted, pack string) { r.objects[pack] = []byte{} }, damage: 1},
		"unlisted pack, which is not downloaded": {change: func(_ *site, r *restricted, pack string) { r.hidden, r.objects[pack] = pack, []byte("x") }},
		"listed pack, which is not probed":       {change: func(_ *site, r *restricted, pack string) { r.denied = pack }},
		"missing index":                          {change: func(s *site, r *restricted, _ string) { delete(r.objects, s.first(indexesFolder)) }, damage: 1},
		"unlisted series":                        {change: func(s *site, r *restricted, _ string) { r.hidden = s.state.Series }, err: ErrNotListed},
		"unlisted run":                           {change: func(s *site, r *restricted, _ string) { r.hidden = manifestName(s.state.Series, 1) }, err: ErrNotListed},
		"no reads":                               {change: func(s *site, r *restricted, _ string) { r.denied = s.state.Series }, want: Confirmation{ReadDenied: true}},
		"no listings": {
			change: func(_ *site, r *restricted, pack string) { r.listErr, r.denied = objects.ErrDenied, pack },
			want:   Confirmation{ListDenied: true}, damage: 1,
		},
	} {
		s := newSite(t, 1)
		s.runs(1)
		store := restricted{memory: s.store}
		c.change(s, &store, s.first(packsFolder))
		got, err := Confirm(t.Context(), store, Run{Series: s.state.Series, Number: 1})
		if !errors.Is(err, c.err) || len(got.Damage) != c.damage || got.ListDenied != c.want.ListDenied || got.ReadDenied != c.want.ReadDenied {
			t.Errorf("%s: got %+v and %v", name, got, err)
		}
	}
}

func TestConfirmationStopsAtItsLimitOfDamage(t *testing.T) {
	var c Confirmation
	store, packs := &memory{objects: map[string][]byte{Ref("0").in("s", packsFolder): {1}}}, map[Ref]bool{}
	for i := range 2 * confirmDamageMax {
		packs[Ref(fmt.Sprint(i))] = true
	}
	err := c.checkPacks(t.Context(), store, "s", packs)
	if err != nil || len(c.Damage) != confirmDamageMax || c.Cost != 1+confirmDamageMax*requestCost {
		t.Errorf("got %+v and %v", c, err)
	}
}
