package lockouts

import (
	"context"
	"encoding/json"
	"path/filepath"
	"sync"
	"time"

	"cairn/engine/auth/activity"
	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/table"
	"cairn/platform/vfs"
)

// fileName in the data directory has the log's successes as a JSON array. A client often shows a wrong
// password only when it reconnects after the node's restart. Losing the file loses no user data.
const fileName = "activity.json"

const fileBytesMax = 16 << 20

// The pause after a write doubles up to pauseMax, to spare flash memory.
const (
	pauseMin = time.Second
	pauseMax = 10 * time.Minute
)

// persist starts the log from its file, and saves its changes until stop is called.
func (l *lockouts) persist(data string) (stop func()) {
	path := filepath.Join(data, fileName)
	var saved []activity.Entry
	if content, err := vfs.ReadFile(l.env.FS, path, fileBytesMax); err != nil || json.Unmarshal(content, &saved) != nil {
		saved = nil
	}
	changed := l.log.Start(func() time.Time { return l.env.Clock.Now().Wall }, saved)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for pause := pauseMin; ctx.Err() == nil || len(changed) > 0; pause = min(2*pause, pauseMax) {
			select {
			case <-changed:
				l.save(path)
				backoff.Sleep(ctx, pause)
			case <-ctx.Done():
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

func (l *lockouts) save(path string) {
	if err := vfs.WriteFile(l.env.FS, path, table.EncodeJSON(l.log.Successes())); err != nil {
		l.env.Observer.Log.Warn("cannot save which clients have worked", "error", err)
	}
}
