package connect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/task"
)

const (
	// A backlog is sampled samplesPerTimeout times in each stall timeout, and at least once in
	// sampleIntervalMax. While it is stalled, sampleIntervalStalled lets the finding clear promptly.
	samplesPerTimeout     = 4
	sampleIntervalMax     = time.Minute
	sampleIntervalStalled = 5 * time.Second
	// stalledNamesMax limits the partitions that a finding names.
	stalledNamesMax = 5
)

// waiting is a backlog with the position in front of it. partition is "" for a task's whole backlog.
type waiting struct {
	partition string
	position  int64
}

// watchBacklog reports a backlog without progress until the context ends. It asks the brokers about a
// connector that reads topics, so it also notices a task that hangs, or one stuck partition of many.
func (n *runner) watchBacklog(ctx context.Context, config settings.Config) {
	timeout := config.Duration(task.StallSetting)
	if linger := n.connector.typ.Linger; linger != nil {
		timeout += linger(config)
	}
	var ages ledger.Ages[waiting]
	interval := min(timeout/samplesPerTimeout, sampleIntervalMax)
	for pause := interval; backoff.Sleep(ctx, pause); {
		all, now := n.sampleBacklog(ctx), n.runtime.deps.Clock.Now().Mono
		ages = ages.Observe(all, now)
		found := stallFindings(ages, now, timeout)
		if pause = interval; found != nil {
			pause = min(interval, sampleIntervalStalled)
		}
		n.update(func(p *phase) { p.stalls = found })
	}
}

func (n *runner) sampleBacklog(ctx context.Context) (all []waiting) {
	if h := n.phase().holder; h != nil {
		offsets, _ := h.Waiting(ctx) // without a hold, the meters tell
		for partition, offset := range offsets {
			all = append(all, waiting{partition, offset})
		}
	}
	if m := &n.history.meters; m.BacklogRecords.Load() > 0 || m.BacklogBytes.Load() > 0 {
		all = append(all, waiting{position: m.Inputs.Load()})
	}
	return all
}

func stallFindings(ages ledger.Ages[waiting], now, timeout time.Duration) []task.Finding {
	var longest time.Duration
	var names []string
	for w, since := range ages {
		if now-since < timeout {
			continue
		}
		if longest = max(longest, now-since); w.partition != "" {
			names = append(names, w.partition)
		}
	}
	if longest == 0 {
		return nil
	}
	if slices.Sort(names); len(names) > stalledNamesMax {
		names = append(names[:stalledNamesMax], fmt.Sprintf("and %d more", len(names)-stalledNamesMax))
	}
	return []task.Finding{{Code: codeStalled, Bad: true, Text: fmt.Sprintf(
		"records have been waiting in %s for %v without progress; its status shows what it waits for, and %s sets this limit",
		cmp.Or(strings.Join(names, ", "), "its backlog"), longest.Round(time.Second), task.StallSetting)}}
}
