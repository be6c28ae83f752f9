package series

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/storage/backup/objects"
)

const (
	// confirmDamageMax ends the search for damage, because a writer's response is the same for any
	// amount.
	confirmDamageMax = 10
	// requestCost is the traffic of a request, in entries of a listing.
	requestCost = 4
)

// ErrNotListed means that a restore would not find a run that the store has accepted.
var ErrNotListed = errors.New("a restore would not find the run")

// Confirmation is the result of Confirm.
type Confirmation struct {
	// Damage names some of the needed objects that are missing, archived or altered.
	Damage Damage
	// ListDenied and ReadDenied say what the credentials have not permitted.
	ListDenied, ReadDenied bool
	// Cost estimates the traffic, in entries of a listing.
	Cost int
}

// Confirm takes the steps of a restore that need no private key: it finds a run in the listings,
// reads its manifest and indexes, and checks that its packs are readable. It downloads no pack.
func Confirm(ctx context.Context, store objects.Store, run Run) (c Confirmation, err error) {
	r := Repository{Store: store}
	if err = c.find(ctx, &r, run); errors.Is(err, objects.ErrDenied) {
		c.ListDenied, r.Store = true, unlistable{store}
	} else if err != nil {
		return c, err
	}
	if c.ReadDenied = errors.Is(store.Probe(ctx, manifestName(run.Series, run.Number)), objects.ErrDenied); c.ReadDenied {
		return c, nil
	}
	used, err := r.usageOf(ctx, run.Series, []int64{run.Number})
	if err != nil {
		return c, err
	}
	c.Damage, c.Cost = used.damage, c.Cost+requestCost*len(used.indexes)
	return c, c.checkPacks(ctx, r.Store, run.Series, used.packs)
}

func (c *Confirmation) find(ctx context.Context, r *Repository, run Run) error {
	folders, err := r.Store.List(ctx, "")
	if err != nil {
		return fmt.Errorf("list the backups: %w", err)
	}
	numbers, err := r.numbers(ctx, run.Series)
	if err != nil {
		return err
	}
	c.Cost += len(folders) + len(numbers)
	if !slices.Contains(numbers, run.Number) || !slices.ContainsFunc(folders, func(f objects.Entry) bool { return f.Name == run.Series }) {
		return fmt.Errorf("%w, because the target's listing lacks %s", ErrNotListed, manifestName(run.Series, run.Number))
	}
	return nil
}

// checkPacks probes the packs that a listing does not show to be readable.
func (c *Confirmation) checkPacks(ctx context.Context, store objects.Store, series string, packs map[Ref]bool) error {
	empty := map[Ref]bool{} // as a power cut at the target leaves them
	if !c.ListDenied {
		entries, err := store.List(ctx, series+"/"+packsFolder)
		if err != nil {
			return err
		}
		c.Cost += len(entries)
		for _, e := range entries {
			if e.Bytes == 0 {
				empty[Ref(e.Name)] = true
			} else if !e.Archived {
				delete(packs, Ref(e.Name))
			}
		}
	}
	for _, ref := range slices.Sorted(maps.Keys(packs)) {
		if len(c.Damage) >= confirmDamageMax {
			break
		}
		name := ref.in(series, packsFolder)
		c.Cost += requestCost
		err := named(name, store.Probe(ctx, name))
		if err == nil && empty[ref] {
			_, err = (&Repository{Store: store}).getHashed(ctx, series, packsFolder, ref, packBytesMax)
		}
		if err := c.Damage.add(err); err != nil {
			return err
		}
	}
	return nil
}

// unlistable is a store that may be read, but not listed. S3 then denies the read of a missing
// object.
type unlistable struct{ objects.Store }

func (u unlistable) Get(ctx context.Context, name string, bytesMax int64) ([]byte, error) {
	data, err := u.Store.Get(ctx, name, bytesMax)
	return data, missingIfDenied(err)
}

func (u unlistable) Probe(ctx context.Context, name string) error {
	return missingIfDenied(u.Store.Probe(ctx, name))
}

func missingIfDenied(err error) error {
	if errors.Is(err, objects.ErrDenied) {
		return objects.ErrMissing
	}
	return err
}
