package resolved

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"cairn/engine/control/doctor"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

const (
	// sampleInterval is the longest time between two diagnoses. Notes that become bad after a grace
	// period rely on it too.
	sampleInterval = time.Minute
	// saveInterval is the shortest time between two writes, which spares flash while a problem flaps.
	saveInterval = 10 * time.Minute

	fileName     = "problems.state"
	fileBytesMax = 2 << 20
)

// Deps are what a Recorder needs of its node.
type Deps struct {
	Clock clock.Clock
	FS    vfs.FS
	Log   *slog.Logger
	// Refresh diagnoses the node unless that was done within the period. It waits for at most as long.
	Refresh func(ctx context.Context, period time.Duration)
}

// Recorder keeps the Log of a node. It is safe for concurrent use.
type Recorder struct {
	deps    Deps
	file    string
	started time.Duration
	ctx     context.Context
	cancel  context.CancelFunc

	saving  sync.Mutex // protects saveDue, and is held during a write
	saveDue time.Duration

	mu    sync.Mutex // protects the fields below; nothing blocks while it is held
	log   Log
	dirty bool
	timer *time.Timer
}

// Open reads the file in the data directory. The caller must pass every diagnosis to Observe.
func Open(data string, deps Deps) *Recorder {
	r := &Recorder{deps: deps, file: path.Join(data, fileName), started: deps.Clock.Now().Mono}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	content, err := vfs.ReadFile(deps.FS, r.file, fileBytesMax)
	if err == nil {
		err = json.Unmarshal(content, &r.log)
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		r.log = nil
		deps.Log.Warn("cannot read the earlier problems; the list of resolved findings starts empty", "file", r.file, "error", err)
	}
	return r
}

// Start begins to diagnose the node periodically.
func (r *Recorder) Start() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timer = time.AfterFunc(sampleInterval, r.sample)
}

// Observe records a diagnosis. It does not block.
func (r *Recorder) Observe(f *doctor.Facts, findings []doctor.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.deps.Clock.Now()
	if r.ctx.Err() == nil && r.log.Observe(f, findings, now.Wall, now.Mono-r.started) {
		r.dirty = true
	}
}

// Log returns a copy of the node's problems.
func (r *Recorder) Log() Log {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.log)
}

// Close stops the recording, and saves what has changed.
func (r *Recorder) Close() {
	r.mu.Lock()
	r.cancel()
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	r.saving.Lock()
	defer r.saving.Unlock()
	r.save()
}

// sample sets the timer first, so that a disk that hangs does not stop the diagnoses.
func (r *Recorder) sample() {
	r.mu.Lock()
	running := r.ctx.Err() == nil
	if running {
		r.timer.Reset(sampleInterval)
	}
	r.mu.Unlock()
	if !running {
		return
	}
	r.deps.Refresh(r.ctx, sampleInterval/2)
	if !r.saving.TryLock() {
		return
	}
	defer r.saving.Unlock()
	if r.ctx.Err() == nil && r.deps.Clock.Now().Mono >= r.saveDue {
		r.save()
	}
}

// save writes the log if it has changed. The caller holds saving.
func (r *Recorder) save() {
	r.mu.Lock()
	log, dirty := slices.Clone(r.log), r.dirty
	r.dirty = false
	r.mu.Unlock()
	if !dirty {
		return
	}
	r.saveDue = r.deps.Clock.Now().Mono + saveInterval
	content, _ := json.Marshal(log)                       // it has only strings and numbers
	if vfs.WriteFile(r.deps.FS, r.file, content) != nil { // a full or failed disk has findings of its own
		r.mu.Lock()
		defer r.mu.Unlock()
		r.dirty = true
	}
}
