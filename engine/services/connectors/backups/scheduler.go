package backups

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/control/backup"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/backup/objects"
	"cairn/engine/storage/backup/series"
	"cairn/platform/vfs"
)

// The keys of the task's state.
const (
	seriesKey  = "series"
	historyKey = "history"
	ownKey     = "own"
	usageKey   = "usage"
)

const (
	// clockCheckInterval is how soon the schedule follows a clock that was set.
	clockCheckInterval = time.Minute
	// prunesPerCycle is how often a directory is pruned within keep.runs. Pruning reads every index.
	prunesPerCycle = 8
)

// scheduler is a running task.
type scheduler struct {
	env        *task.Env
	cluster    Cluster
	target     target
	allowance  *allowance
	store      *guardedStore // the target, within the allowance
	recipients series.Recipients

	firstFailure time.Duration // on the monotonic clock
	pruned       int64         // the run after which the directory was last pruned, or 0
	own          ownSeries
	confirmed    confirmation

	mu     sync.Mutex // protects status; except for status.stalled, only the task's goroutine writes it
	status status
}

func run(ctx context.Context, env *task.Env, cluster Cluster) error {
	t, err := openTarget(env)
	if err != nil {
		return err
	}
	return runOn(ctx, env, cluster, t)
}

func runOn(ctx context.Context, env *task.Env, cluster Cluster, t target) (err error) {
	s := &scheduler{env: env, cluster: cluster, target: t, own: loadOwnSeries(env.State.Get, env.ClusterID, false)}
	if s.recipients, err = series.ParseRecipients(env.Config.List(recipientsSetting)); err != nil {
		return task.Permanent(err)
	}
	s.allowance = loadAllowance(env)
	defer s.allowance.close(ctx)
	s.store = &guardedStore{store: s.target, allowance: s.allowance}
	unsigned := !env.Config.Has(signingSetting) || series.CheckSigningKey(env.Config.String(signingSetting)) != nil
	s.status = status{target: s.target.name, interval: env.Config.Duration(intervalSetting), unsigned: unsigned}
	if json.Unmarshal(env.State.Get(historyKey), &s.status.history) != nil || s.status.Scope != s.scope() || env.State.Get(task.RestoredKey) != nil {
		if _, err := s.beginSeries(ctx, history{}); err != nil {
			return err
		}
	}
	env.OnReport(func() task.Report {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.status.report(s.now(), s.allowance.month())
	})
	for s.prune(ctx); s.wait(ctx); s.prune(ctx) {
		s.step(ctx)
	}
	return ctx.Err()
}

// step attempts a run, and confirms it when that is due.
func (s *scheduler) step(ctx context.Context) {
	defer s.target.disconnect()
	defer s.watch(ctx)()
	s.update(func(st *status) { st.running, st.uploaded = true, 0 })
	before := s.savedBytes()
	err := s.attempt(ctx)
	if ctx.Err() != nil {
		return
	}
	if s.allowance.month().exhausted {
		s.record(nil, 0) // the limit has its own finding
		return
	}
	s.record(err, s.savedBytes()-before)
	if err == nil && s.confirmed.due(s.status.Last.Run) {
		s.confirm(ctx)
	}
}

// scope changes when earlier packs are of no use to a new run.
func (s *scheduler) scope() string {
	keys := slices.Sorted(slices.Values(s.env.Config.List(recipientsSetting)))
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q", s.env.ClusterID, s.target.name, keys)))
}

// beginSeries takes a history that has only the reason.
func (s *scheduler) beginSeries(ctx context.Context, h history) (*series.State, error) {
	state := series.NewState(s.now())
	s.pruned, s.confirmed, s.own = 0, confirmation{}, loadOwnSeries(s.env.State.Get, s.env.ClusterID, true)
	h.Scope, h.Began = s.scope(), s.now()
	s.keep(state)
	return state, s.save(ctx, state, h)
}

// diverge begins a new series on a target that lacks the previous run. Swapping the disk of a
// directory is routine, but a bucket has lost its backups.
func (s *scheduler) diverge(ctx context.Context, cause error) (*series.State, error) {
	s.env.Log.Warn("beginning a new series of backups", "reason", cause)
	if s.env.Config.Has(directorySetting) {
		return s.beginSeries(ctx, history{Diverged: cause.Error()})
	}
	s.env.Incident(task.Incident{Code: codeDiverged, Effect: task.Gap, Location: missingFrom,
		Text: "earlier backups may be gone, because " + cause.Error() + newSeriesAdvice})
	return s.beginSeries(ctx, history{})
}

// wait returns true when an attempt is due, and false when the context has ended.
func (s *scheduler) wait(ctx context.Context) bool {
	for s.allowance.month().exhausted || (s.status.failures == 0 && s.status.delay(s.now()) > clockCheckInterval) {
		if !backoff.Sleep(ctx, clockCheckInterval) {
			return false
		}
	}
	return backoff.Sleep(ctx, s.status.delay(s.now())) && ctx.Err() == nil
}

// attempt tries one run. It disturbs the cluster only after the target has responded.
func (s *scheduler) attempt(ctx context.Context) error {
	state, err := series.DecodeState(s.env.State.Get(seriesKey))
	if err != nil {
		return fmt.Errorf("read the positions: %w; delete and create the connector to begin a new series", err)
	}
	if err = state.Check(ctx, s.store); errors.Is(err, series.ErrDiverged) {
		state, err = s.diverge(ctx, err)
	}
	if err != nil {
		return err
	}
	c, h := s.env.Config, s.status.history
	save := func(state *series.State) error { return s.save(ctx, state, h) }
	if c.Has(directorySetting) && s.status.failures > 0 {
		if err := state.Sweep(ctx, s.store, save); err != nil { // the run may still fit
			s.env.Log.Warn("cannot delete the packs of failed backups", "error", err)
		}
	}
	done, err := s.cluster.WriteIncrement(ctx, series.WriterConfig{
		Store: s.store, Recipients: s.recipients, SigningKey: strings.TrimSpace(c.String(signingSetting)),
		Save: save,
		Stored: func(bytes int) {
			s.env.Meters.Bytes.Add(int64(bytes))
			s.update(func(st *status) { st.uploaded += int64(bytes) })
		},
	}, state, backup.IncrementOptions{
		PauseMax: c.Duration(pauseSetting), Interval: s.status.interval, Deadline: s.status.deadline(), Missed: s.miss, Allowance: s.allowance.left,
		Omits: omits(c),
	})
	if errors.Is(err, objects.ErrNotStored) { // it may have been a whole pack
		s.update(func(st *status) { st.uploaded += s.store.lastPut.Load() })
	}
	if errors.Is(err, backup.ErrCompactionPause) {
		return fmt.Errorf("%w: raise %s, which is %v", err, pauseSetting, c.Duration(pauseSetting))
	} else if err != nil {
		return err
	}
	s.env.Meters.Records.Add(done.Records)
	s.env.Settle(task.Outcome{Inputs: done.Records, Delivered: done.Records})
	s.env.Log.Info("completed a backup", "series", done.Series, "run", done.Number, "bytes", done.Bytes, "records", done.Records, "missed", done.Missed)
	h.complete(&done)
	if err := s.save(ctx, state, h); err != nil {
		return err
	}
	s.keep(state)
	return nil
}

// keep moves the retention hold, if there is one. A checkpoint must not: a run has only the records
// that the log still has when its last attempt begins.
func (s *scheduler) keep(state *series.State) {
	if s.env.Holder != nil {
		s.env.Holder.Keep(state.Held())
	}
}

func (s *scheduler) miss(records int64, topics string) {
	s.env.Log.Warn("records were deleted before a late backup could copy them", "records", records, "in", topics)
	s.env.Incident(task.Incident{Code: codeMissed, Effect: task.Gap, Location: missingFrom, Records: records,
		Text: "a run was late, and records of " + topics + " were deleted before it could copy them; lengthen the retention to outlast such delays"})
}

// save commits the task's state. A failed commit ends the task, because only a restart can tell
// whether the task still owns the state.
func (s *scheduler) save(ctx context.Context, state *series.State, h history) error {
	positions, err := state.Encode()
	if err != nil {
		return err
	}
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	own, _ := json.Marshal(s.own) // it has only strings and integers
	err = s.env.State.Commit(ctx, task.Change{Put: map[string][]byte{seriesKey: positions, historyKey: text, ownKey: own, usageKey: s.allowance.encode(), task.RestoredKey: nil}})
	if err == nil {
		s.update(func(st *status) { st.history = h })
	} else if !errors.Is(err, task.ErrStateTooLarge) {
		s.env.Fail(err)
	}
	return err
}

// savedBytes returns the size of the records that the saved positions cover. A checkpoint alone is no
// progress, because each attempt may copy a compacted partition from its start.
func (s *scheduler) savedBytes() (bytes int64) {
	if state, err := series.DecodeState(s.env.State.Get(seriesKey)); err == nil { // attempt reports the error
		for _, p := range state.Positions {
			bytes += p.Bytes
		}
	}
	return bytes
}

// record notes the outcome of an attempt.
func (s *scheduler) record(err error, progress int64) {
	now, failures := s.env.Clock.Now().Mono, 0
	if err != nil {
		s.env.Meters.Retries.Add(1)
		if err, failures = s.env.Remote().ExplainTLS(err), s.status.failures+1; failures == 1 {
			s.firstFailure = now - s.stalled()
			s.env.Log.Warn("a backup has failed; retrying", "error", err)
		}
	}
	s.update(func(st *status) {
		st.running, st.failure, st.failures, st.failingFor = false, err, failures, now-s.firstFailure
		st.countWaste(progress)
	})
}

// prune deletes a directory's old runs when that is due. It counts runs, so that a wrong clock deletes
// nothing.
func (s *scheduler) prune(ctx context.Context) {
	keep, last := s.env.Config.Int(keepSetting), s.status.Last
	if !s.env.Config.Has(directorySetting) || keep == 0 || !s.status.pruneDue(keep, s.pruned) {
		return
	}
	err := series.PruneAcross(ctx, s.target, last.Series, s.own.Earlier, int(keep))
	if err == nil {
		s.pruned = last.Number
	} else if errors.Is(err, series.ErrNoRuns) || errors.Is(err, vfs.ErrNotExist) || ctx.Err() != nil {
		err = nil // the next attempt reports a missing disk
	}
	s.update(func(st *status) { st.pruneFailure = err })
}

func (s *scheduler) update(change func(*status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

func (s *scheduler) now() time.Time { return s.env.Clock.Now().Wall.UTC() }
