package series

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cairn/engine/internal/storage/archive"
	"cairn/engine/internal/storage/objects"
)

// verifyAttemptsMax limits how often Verify reads a series that is being pruned.
const verifyAttemptsMax = 3

// Damage has one line for each object that is missing or altered.
type Damage []string

// add records an error that describes damage, and returns any other error.
func (d *Damage) add(err error) error {
	if !isDamage(err) {
		return err
	}
	*d = append(*d, err.Error())
	return nil
}

func isDamage(err error) bool {
	return errors.Is(err, ErrAltered) || errors.Is(err, objects.ErrMissing) || errors.Is(err, objects.ErrTooLarge)
}

// Err returns an error that wraps archive.ErrDamaged and names the first objects, or nil.
func (d Damage) Err() error {
	const shown = 10
	if len(d) == 0 {
		return nil
	}
	if len(d) > shown {
		d = append(d[:shown:shown], fmt.Sprintf("and %d more, which `cairn backup verify` lists", len(d)-shown))
	}
	return fmt.Errorf("%w: %s", archive.ErrDamaged, strings.Join(d, "; "))
}

// Progress is told how many bytes have been read, and which fraction of the work is done.
type Progress func(bytes int64, done float64)

// Verified is the result of Verify.
type Verified struct {
	Runs   int    `json:"runs"`
	Packs  int    `json:"packs"`
	Bytes  int64  `json:"bytes"`
	Damage Damage `json:"damage"`
}

// Verify checks the hash of every object that a run needs. With quick, it checks only that the packs
// exist. It needs no private key.
func (r *Repository) Verify(ctx context.Context, quick bool, progress Progress) (Verified, error) {
	v := Verified{Damage: Damage{}}
	err := r.eachSeries(ctx, func(series string, numbers []int64) error {
		for range verifyAttemptsMax {
			before := v
			if err := r.verifySeries(ctx, series, numbers, quick, progress, &v); err != nil || len(v.Damage) == len(before.Damage) {
				return err
			}
			// Pruning begins with the oldest manifest. What it has deleted meanwhile is not damage.
			current, err := r.numbers(ctx, series)
			if err != nil || current == nil || slices.Contains(current, numbers[len(numbers)-1]) {
				return err
			}
			v, numbers = before, current
		}
		return fmt.Errorf("series %s was pruned during each of %d attempts to verify it: pause the connector, and retry", series, verifyAttemptsMax)
	})
	slices.Sort(v.Damage)
	v.Damage = slices.Compact(v.Damage)
	return v, err
}

// verifySeries adds the result for some runs to v.
func (r *Repository) verifySeries(ctx context.Context, series string, numbers []int64, quick bool, progress Progress, v *Verified) error {
	used, err := r.usageOf(ctx, series, numbers)
	if err != nil {
		return err
	}
	v.Runs, v.Packs, v.Damage = v.Runs+len(numbers), v.Packs+len(used.packs), append(v.Damage, used.damage...)
	if quick {
		entries, err := r.Store.List(ctx, series+"/"+packsFolder)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if used.packs[Ref(e.Name)] {
				v.Bytes += e.Bytes
				delete(used.packs, Ref(e.Name))
			}
		}
	}
	return r.readPacks(ctx, series, used.packs, &v.Damage, progress, func(_ Ref, data []byte) error {
		v.Bytes += int64(len(data))
		return nil
	})
}

// readPacks passes the intact packs to use, and adds the others to the damage.
func (r *Repository) readPacks(ctx context.Context, series string, packs map[Ref]bool, damage *Damage, progress Progress, use func(Ref, []byte) error) error {
	var bytes int64
	for i, ref := range slices.Sorted(maps.Keys(packs)) {
		data, err := r.getHashed(ctx, series, packsFolder, ref, packBytesMax)
		if err == nil {
			err = use(ref, data)
		}
		if err := damage.add(err); err != nil {
			return err
		}
		bytes += int64(len(data))
		progress(bytes, float64(i+1)/float64(len(packs)))
	}
	return nil
}
