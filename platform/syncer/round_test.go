package syncer

import (
	"errors"
	"slices"
	"testing"
)

var errAlone, errTogether = errors.New("flushed alone"), errors.New("flushed together")

// countingGroup fails its first job, or declines all of them.
type countingGroup struct {
	declines bool
	calls    int
}

func (g *countingGroup) FlushAll(jobs []Job) []error {
	g.calls++
	if g.declines {
		return nil
	}
	return append([]error{errTogether}, make([]error, len(jobs)-1)...)
}

type groupMember struct{ group *countingGroup }

func (*groupMember) Flush() error   { return errAlone }
func (m *groupMember) Group() Group { return m.group }

func TestGroupSharesAFlushOnlyIfItExceedsTheLanes(t *testing.T) {
	const lanesMax = 2
	alone := slices.Repeat([]error{errAlone}, 4)
	for name, c := range map[string]struct {
		kind, members int
		declines      bool
		calls, lanes  int
		want          []error
	}{
		"as many as lanes":      {foregroundRound, 2, false, 0, 2, alone},
		"one more":              {foregroundRound, 3, false, 1, 4, []error{errTogether, nil, nil, errAlone}},
		"declined":              {foregroundRound, 3, true, 1, 4, alone},
		"another kind of round": {foregroundRound + 1, 3, false, 0, 2, alone},
	} {
		group, got, jobs := &countingGroup{declines: c.declines}, make([]error, 4), make([]submission, 4)
		for i := range jobs {
			jobs[i] = submission{&groupMember{group}, &[]func(error){func(err error) { got[i] = err }}}
			if i >= c.members {
				jobs[i].job = &groupMember{&countingGroup{}}
			}
		}
		r := newRound(c.kind, jobs, lanesMax, 0)
		r.finish()
		if !slices.Equal(got, c.want) || group.calls != c.calls || len(r.lanes) != c.lanes || r.serial != 2 {
			t.Errorf("%s: %v after %d shared flushes on %d lanes", name, got, group.calls, len(r.lanes))
		}
	}
}
