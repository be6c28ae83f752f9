package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/task"
)

// step is what the source hands to the writer: a record, or only a new mark.
type step struct {
	boot   string
	record *record
	mark   mark
	gap    *task.Incident
}

// source reads each boot on its own. Between boots, journalctl orders entries by the wall clock, and
// skips those that seem older than its cursor. One goroutine at a time owns a source.
type source struct {
	journalctl
	converter
	env   *task.Env
	own   string // the ID of the running boot
	marks marks  // after the steps that send has taken
	send  func(context.Context, step) error
	// keptUp means that the running boot has been followed until now, and that nothing was waiting.
	keptUp  bool
	tooMany atomic.Bool // a boot is not read because of limits.JournalBootsMax
}

// read visits the records of one boot that follow a position.
func (s *source) read(ctx context.Context, boot string, after position, follow bool, visit func(record) error) error {
	at := parseCursor(after.Cursor)
	args := slices.Concat(from(boot, at), s.filters)
	if follow {
		args = append(args, "--follow")
	}
	past := !at.exists()
	return s.each(ctx, args, func(e *entry) error {
		list := s.records(e)
		if !past {
			switch c := e.cursor(); {
			case c.same(at) && after.Parts > 0:
				list = list[min(after.Parts, len(list)):]
			case c.same(at) || c.compare(at) < 0:
				return nil
			default:
				past = c.compare(at) > 0
			}
		}
		if string(e.get("_COMM")) == "cairn" && collect.Echo(e.message, s.env.Name) {
			return nil
		}
		for _, r := range list {
			if err := visit(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// forward sends the new records of one boot.
func (s *source) forward(ctx context.Context, boot string, follow bool) error {
	return s.read(ctx, boot, s.marks[boot].position, follow, func(r record) error {
		return s.take(ctx, step{boot: boot, record: &r, mark: mark{position: r.after}})
	})
}

func (s *source) take(ctx context.Context, next step) error {
	if err := s.send(ctx, next); err != nil {
		s.keptUp = false
		return err
	}
	if s.marks[next.boot] = next.mark; next.mark.Cursor == "" {
		delete(s.marks, next.boot)
	}
	return nil
}

// span is the entries of a boot from its mark on, without regard to the filters.
type span struct{ first, last cursor }

// unread returns the spans of the boots that have new entries, in the order in which to read them.
func (s *source) unread(ctx context.Context, boots []string) (spans []span, _ error) {
	for _, boot := range boots {
		at := parseCursor(s.marks[boot].Cursor)
		last, err := s.last(ctx, boot)
		if err != nil {
			return nil, err
		}
		if !last.exists() || at.exists() && (last.text == at.text && s.marks[boot].Parts == 0 || last.compare(at) < 0) {
			continue
		}
		first, err := s.seek(ctx, boot, at)
		if err != nil {
			return nil, err
		}
		spans = append(spans, span{first, last})
	}
	rank := func(p span) int {
		if p.last.boot == s.own {
			return 2
		} else if _, begun := s.marks[p.last.boot]; !begun {
			return 1
		}
		return 0
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Or(rank(a)-rank(b), a.first.compare(b.first)) })
	return spans, nil
}

// catchUp reads boots to their ends. A mark then also covers the entries that the filters leave out,
// so that their deletion is no gap.
func (s *source) catchUp(ctx context.Context, spans []span) error {
	for _, p := range spans {
		boot := p.last.boot
		if fits, err := s.makeSpace(ctx, boot); err != nil {
			return err
		} else if !fits {
			continue
		}
		m := s.marks[boot]
		switch at := parseCursor(m.Cursor); {
		case p.first.same(at):
			m.Cursor = p.first.text
			s.marks[boot] = m
		case at.exists() && !p.first.follows(at) && (boot != s.own || !s.keptUp || len(s.filters) == 0):
			if err := s.reportGap(ctx, at, p.first); err != nil {
				return err
			}
		}
		if err := s.forward(ctx, boot, false); err != nil {
			return err
		}
		if at := parseCursor(s.marks[boot].Cursor); !at.exists() || at.compare(p.last) < 0 {
			if err := s.take(ctx, step{boot: boot, mark: mark{position: positionAfter(p.last.text)}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkEnd reports a gap if the journal has lost the end of the boot that was read last.
func (s *source) checkEnd(ctx context.Context, boot string, spans []span) error {
	at := parseCursor(s.marks[boot].Cursor)
	if !at.exists() || slices.ContainsFunc(spans, func(p span) bool { return p.last.boot == boot || p.first.follows(at) }) {
		return nil
	}
	// The boot may have grown since the spans were listed, so its last entry proves nothing.
	if found, err := s.seek(ctx, boot, at); err != nil || found.same(at) || found.follows(at) {
		return err
	}
	return s.reportGap(ctx, at, cursor{})
}

func (s *source) reportGap(ctx context.Context, at, next cursor) error {
	m := s.marks[at.boot]
	if m.Missing {
		return nil
	}
	gap := task.Incident{Code: codeGap, Effect: task.Gap, Text: fmt.Sprintf(
		"the journal has lost the end of boot %s, with any entries that had not been read; to keep the journal across reboots, set Storage=persistent in journald.conf", at.boot)}
	if next.exists() {
		gap.Text = fmt.Sprintf("the journal deleted entries of boot %s before they were read; raise SystemMaxUse or RuntimeMaxUse in journald.conf", at.boot)
	}
	if m.Missing = true; next.series == at.series && next.number > at.number {
		gap.Records = int64(next.number - at.number - 1)
	}
	return s.take(ctx, step{boot: at.boot, mark: m, gap: &gap})
}

// absentMax is the number of marks that are kept for boots that the journal does not have. Their disk
// may be mounted late.
const absentMax = 128

// makeSpace reports whether a boot can have a mark. Before a new one, it deletes those of deleted
// boots.
func (s *source) makeSpace(ctx context.Context, boot string) (bool, error) {
	if _, known := s.marks[boot]; known || len(s.marks) <= absentMax {
		return true, nil
	}
	present, err := s.boots(ctx, "")
	if err != nil {
		return false, err
	}
	absent := slices.DeleteFunc(slices.Collect(maps.Keys(s.marks)), func(boot string) bool { return slices.Contains(present, boot) })
	slices.SortFunc(absent, func(a, b string) int { return parseCursor(s.marks[a].Cursor).compare(parseCursor(s.marks[b].Cursor)) })
	for _, old := range absent[:max(len(absent)-absentMax, 0)] {
		err = errors.Join(err, s.take(ctx, step{boot: old}))
	}
	s.tooMany.Store(len(s.marks) >= limits.JournalBootsMax)
	return boot == s.own || !s.tooMany.Load(), err
}
