package journal

import (
	"context"
	"slices"

	"cairn/engine/base/limits"
)

// begin sets the marks of a connector that has none yet. saved is the cursor of an older release, which
// had one for all boots. Without it, all existing entries count as read.
func (s *source) begin(ctx context.Context, saved cursor) error {
	boots, err := s.boots(ctx, "")
	// The journal deletes its oldest entries first, so all are newer than a boot that it has lost.
	if err != nil || saved.exists() && !slices.Contains(boots, saved.boot) {
		return err
	}
	for _, boot := range boots {
		if boot == saved.boot || len(s.marks) >= limits.JournalBootsMax && boot != s.own {
			continue
		}
		last, err := s.last(ctx, boot)
		if err == nil && saved.exists() {
			last, err = s.readBefore(ctx, last, saved)
		}
		if err != nil {
			return err
		}
		s.marks.advance(positionAfter(last.text))
	}
	return nil
}

// readBefore returns the last entry of a boot that was read before a cursor of another boot. The boots
// of one machine do not overlap, whatever their times say.
func (s *source) readBefore(ctx context.Context, last, saved cursor) (read cursor, _ error) {
	earlier := last.compare(saved) < 0
	if earlier && last.boot != s.own {
		return last, nil
	}
	var machines [2]string
	for i, boot := range []string{last.boot, saved.boot} {
		e, err := s.first(ctx, from(boot, cursor{})...)
		if err != nil {
			return read, err
		}
		machines[i] = string(e.get("_MACHINE_ID"))
	}
	if machines[0] == machines[1] {
		return read, nil
	}
	err := s.each(ctx, from(last.boot, cursor{}), func(e *entry) error {
		if e.cursor().compare(saved) > 0 {
			return errEnough
		}
		read = e.cursor()
		return nil
	})
	return read, err
}
