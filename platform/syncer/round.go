package syncer

import (
	"sync"
	"sync/atomic"
	"time"
)

// groupLanesMax is the number of workers in a round with a Group. If the Group leaves its members to
// be flushed one by one, the file system can combine the commits of that many.
const groupLanesMax = 32

// Member is a Job of the class Log that can be flushed together with others.
type Member interface {
	Job
	// Group returns the job's group, which is compared by pointer.
	Group() Group
}

// Group flushes several jobs at less than the sum of their costs.
type Group interface {
	// FlushAll is like Job.Flush for each job, and returns their results in order. If it returns nil, it
	// has at most prepared the jobs, and the syncer flushes them one by one.
	FlushAll(jobs []Job) []error
}

// submission is one job and the callbacks of all its submissions.
type submission struct {
	job  Job
	done *[]func(error)
}

// round is a batch of jobs that are flushed together, by several concurrent workers (lanes).
type round struct {
	kind   int
	jobs   []submission
	shared map[Job]func() error // the flushes of the jobs that their Group handles
	lanes  []lane
	serial int // how many single flushes, one after the other, the round stands for
	left   int // workers that have not reported back yet; accessed only by the syncer's actor
	began  time.Duration
}

// lane is one of the n workers that flush a batch of jobs; it flushes every n-th job. The worker
// runs either on the goroutine spawned for it or inside Syncer.Close, whichever claims it first.
// Close cannot simply wait for the spawned goroutine, because in tests mailbox.Scheduler may not
// have started that goroutine yet.
type lane struct {
	taken atomic.Bool
	ended sync.WaitGroup
}

func newRound(kind int, jobs []submission, lanesMax int, now time.Duration) *round {
	r := &round{kind: kind, jobs: jobs, serial: (len(jobs) + lanesMax - 1) / lanesMax, began: now}
	if kind == foregroundRound && len(jobs) > lanesMax {
		r.shared = shareFlushes(jobs, lanesMax+1)
	}
	if len(r.shared) > 0 {
		lanesMax = max(lanesMax, groupLanesMax)
	}
	r.left = min(len(jobs), lanesMax)
	r.lanes = make([]lane, r.left)
	for i := range r.lanes {
		r.lanes[i].ended.Add(1)
	}
	return r
}

// shareFlushes returns a flush for each job whose Group has at least membersMin jobs. The first of a
// group's flushes calls FlushAll, and the others wait for that.
func shareFlushes(jobs []submission, membersMin int) map[Job]func() error {
	groups, flushes := map[Group][]Job{}, map[Job]func() error{}
	for _, s := range jobs {
		if m, ok := s.job.(Member); ok {
			groups[m.Group()] = append(groups[m.Group()], m)
		}
	}
	for group, members := range groups {
		if len(members) < membersMin {
			continue
		}
		flushAll := sync.OnceValue(func() []error { return group.FlushAll(members) })
		for i, job := range members {
			flushes[job] = func() error {
				if results := flushAll(); results != nil {
					return results[i]
				}
				return job.Flush()
			}
		}
	}
	return flushes
}

// finish waits until all jobs of the batch are flushed. If a worker goroutine has not started yet,
// finish flushes that worker's jobs itself.
func (r *round) finish() {
	for i := range r.lanes {
		r.flush(i)
		r.lanes[i].ended.Wait()
	}
}

// flush flushes the jobs of worker i, unless another goroutine has already claimed them. It calls a
// job's completion callbacks as soon as that job is flushed.
func (r *round) flush(i int) {
	l := &r.lanes[i]
	if !l.taken.CompareAndSwap(false, true) {
		return
	}
	defer l.ended.Done()
	for ; i < len(r.jobs); i += len(r.lanes) {
		s := r.jobs[i]
		flush := r.shared[s.job]
		if flush == nil {
			flush = s.job.Flush
		}
		err := flush()
		for _, done := range *s.done {
			done(err)
		}
	}
}
