package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/task"
)

// lastCommitTimeout is how long storing the usage may delay a task that stops.
const lastCommitTimeout = 2 * time.Second

var errMonthLimit = errors.New("the month's traffic is used up")

// allowance applies max.bytes.per.month. It is safe for concurrent use.
type allowance struct {
	env   *task.Env
	limit int64 // 0 for none

	mu      sync.Mutex // protects the fields below; nothing that blocks is called while it is held
	counter traffic.Counter
	usage   traffic.Usage
	saved   int64 // the bytes in the stored usage
	// refusedAt is the usage at which a request was refused, or 0. A new month lowers the usage.
	refusedAt int64
}

// month describes the traffic of the current month.
type month struct {
	bytes, limit int64
	exhausted    bool
}

func loadAllowance(env *task.Env) *allowance {
	a := &allowance{env: env, limit: env.Config.Int(traffic.MonthSetting), counter: traffic.NewCounter(&env.Meters.NetworkBytes)}
	_ = json.Unmarshal(env.State.Get(usageKey), &a.usage) // a new connector has none
	a.saved = a.usage.Bytes
	return a
}

func (a *allowance) month() month {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.usage = a.counter.Update(a.usage, a.env.Clock.Now().Wall)
	if a.usage.Bytes < a.refusedAt {
		a.refusedAt = 0
	}
	return month{a.usage.Bytes, a.limit, a.refusedAt > 0}
}

// left returns how many more bytes this month allows.
func (a *allowance) left() int64 {
	if a.limit == 0 {
		return math.MaxInt64
	}
	return a.limit - a.month().bytes
}

// admit is called before each request, with the size of its body. It refuses one that would exceed
// the limit, and stores the usage when that is due.
func (a *allowance) admit(ctx context.Context, bytes int) error {
	fits := int64(bytes) < a.left()
	a.mu.Lock()
	if !fits {
		a.refusedAt = a.usage.Bytes
	}
	due := traffic.SaveDue(a.limit, a.usage.Bytes-a.saved)
	a.mu.Unlock()
	if due {
		if err := a.save(ctx); err != nil {
			a.env.Fail(err) // see scheduler.save
			return err
		}
	}
	if !fits {
		return errMonthLimit
	}
	return nil
}

// encode returns the usage for a commit of the task's state.
func (a *allowance) encode() []byte {
	a.month()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.saved = a.usage.Bytes
	data, _ := json.Marshal(a.usage) // it has only integers
	return data
}

func (a *allowance) save(ctx context.Context) error {
	return a.env.State.Commit(ctx, task.Change{Put: map[string][]byte{usageKey: a.encode()}})
}

// close stores the usage when the task has ended.
func (a *allowance) close(ctx context.Context) {
	if a.limit > 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCommitTimeout)
		defer cancel()
		_ = a.save(ctx) // traffic.SaveDue bounds what is lost
	}
}

func (m month) findings() []task.Finding {
	if !m.exhausted {
		return nil
	}
	return []task.Finding{{Code: codeMonthLimit, Bad: true, Text: fmt.Sprintf(
		"the backup has used %d of %d bytes this month, and waits for the next month; raise %s to continue", m.bytes, m.limit, traffic.MonthSetting)}}
}
