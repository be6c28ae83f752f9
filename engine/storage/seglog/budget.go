package seglog

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
)

// Usage is the disk usage of a log directory, in bytes.
type Usage struct {
	Total, Free uint64 // size and free space of the device
	Logs        int64  // total size of the segments of open logs
	Budget      int64  // the most that logs may use
	// Capacity is the most that logs can use now: Budget, or less if other files take the space.
	Capacity int64
}

// Trim is a request to delete a log's oldest segments, to keep the log directory within its disk
// budget (the space that its logs may use). The goroutine that writes the log carries out the
// request.
type Trim struct {
	Log *Log
	// Before is the offset below which whole segments should be deleted with Log.TrimTo.
	Before int64
	// Bytes is the space that the deletion frees.
	Bytes int64
}

// Over marks the trim as finished, whether it was performed or abandoned. Until then, PlanBudget
// assumes that the trim will free its space. Over may be called from any goroutine.
func (t Trim) Over() {
	d := t.Log.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.planned[t.Log] == t.Before {
		delete(d.planned, t.Log)
	}
}

// pendingTrims returns the space that is about to be freed: for each log, the offset below which
// segments are scheduled for deletion; and the total size of the segments that are removed but not
// yet unlinked.
func (d *Dir) pendingTrims() (planned map[*Log]int64, bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, list := range [][]doomed{d.doomed, d.ready} {
		for _, x := range list {
			bytes += x.bytes
		}
	}
	return maps.Clone(d.planned), bytes
}

// Usage returns the directory's current disk usage.
func (d *Dir) Usage() (Usage, error) {
	if err := d.Failed(); err != nil {
		return Usage{}, err
	}
	u, err := d.fs.Usage(d.cfg.Path)
	if err != nil {
		return Usage{}, fmt.Errorf("usage of %s: %w", d.cfg.Path, d.check("read free space", err))
	}
	out := Usage{Total: u.Total, Free: u.Free, Budget: int64(float64(u.Total) * d.cfg.BudgetFraction)}
	for _, v := range d.views() {
		out.Logs += v.Size()
	}
	_, going := d.pendingTrims()
	out.Capacity = max(out.Logs-d.excess(out, going), 0)
	return out, nil
}

func (d *Dir) views() []View {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]View, 0, len(d.logs))
	for _, l := range d.logs {
		out = append(out, l.View())
	}
	return out
}

// PlanBudget selects the oldest sealed segments to delete, from the logs that allow deletion. It
// selects enough to meet two goals:
//
//   - The logs fit the disk budget, the share of the device that they may use.
//   - The free space is twice the reserve that ordinary appends must leave unused.
//
// It returns nothing if deletions already planned will meet these goals, or if nothing more may be
// deleted. Age is based on record timestamps, but a segment never counts as older than an earlier
// segment of the same log.
func (d *Dir) PlanBudget() ([]Trim, error) { return Unsent(nil).PlanBudget(d) }

// excess returns how many bytes must be deleted to meet the goals of Dir.PlanBudget, beyond those
// that are about to be unlinked (going). It is negative if there is room.
func (d *Dir) excess(u Usage, going int64) int64 {
	return max(u.Logs-u.Budget, d.kept(u.Total)+d.reserve(u.Total)-int64(min(u.Free, 1<<62))-going)
}

// PlanBudget is like Dir.PlanBudget, but selects segments with unsent records only after all others.
func (unsent Unsent) PlanBudget(d *Dir) ([]Trim, error) {
	u, err := d.Usage()
	if err != nil {
		return nil, err
	}
	planned, going := d.pendingTrims()
	need := d.excess(u, going)
	if need <= 0 {
		return nil, nil
	}
	type candidate struct {
		unsent bool
		age    int64
		view   int
		before int64
		bytes  int64
	}
	views := d.views()
	var all []candidate
	for i, v := range views {
		if !v.removable {
			continue
		}
		age, until, sent := int64(math.MinInt64), planned[v.log], unsent.sentBelow(&v)
		for j, s := range v.segs[:len(v.segs)-1] {
			if v.segs[j+1].base <= until {
				need -= s.size
				continue
			}
			newest, err := v.newestOf(s)
			if err != nil {
				break // the segment is already being removed
			}
			age = max(age, newest.timestamp)
			all = append(all, candidate{v.segs[j+1].base > sent, age, i, v.segs[j+1].base, s.size})
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		switch {
		case a.unsent && !b.unsent:
			return 1
		case b.unsent && !a.unsent:
			return -1
		case a.age != b.age:
			return cmp.Compare(a.age, b.age)
		case a.view != b.view:
			return cmp.Compare(a.view, b.view)
		}
		return cmp.Compare(a.before, b.before)
	})
	plan := map[int]*Trim{}
	for _, c := range all {
		if need <= 0 {
			break
		}
		t := plan[c.view]
		if t == nil {
			t = &Trim{Log: views[c.view].log}
			plan[c.view] = t
		}
		t.Before, t.Bytes = c.before, t.Bytes+c.bytes
		need -= c.bytes
	}
	out := make([]Trim, 0, len(plan))
	d.mu.Lock()
	for _, t := range plan {
		d.planned[t.Log] = t.Before
		out = append(out, *t)
	}
	d.mu.Unlock()
	slices.SortFunc(out, func(a, b Trim) int {
		return slices.Compare([]byte(a.Log.tp.String()), []byte(b.Log.tp.String()))
	})
	return out, nil
}
