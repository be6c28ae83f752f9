package mqtt

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/services/mqtt/server"
	"cairn/engine/services/mqtt/state"
	"cairn/platform/observe"
)

const statusTimeout = 2 * time.Second

// reporter makes the metrics and the findings of one node.
type reporter struct {
	server *server.Server
	node   int32
	// lastCounts has the tallies of the latest status.
	lastCounts atomic.Pointer[server.Status]
}

func (r *reporter) status() (server.Status, error) {
	if !r.server.Serving() {
		return server.Status{}, server.ErrUnavailable
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	return r.server.Status(ctx)
}

func (r *reporter) writeMetrics(out io.Writer) {
	if !r.server.InUse() {
		return
	}
	write := func(metric string, value int64, labels ...string) {
		_, _ = fmt.Fprintf(out, "%s %d\n", observe.Series(metric, labels...), value) // out is a buffer
	}
	byReason := func(metric string, counts map[string]int64) {
		for _, reason := range slices.Sorted(maps.Keys(counts)) {
			write(metric, counts[reason], "reason", reason)
		}
	}
	hub, _ := r.server.Hub()
	write("cairn_mqtt_available", oneIf(r.server.Serving()))
	write("cairn_mqtt_hub", oneIf(hub == r.node))
	if hub != r.node {
		return
	}
	s, err := r.status()
	if err != nil {
		return
	}
	write("cairn_mqtt_connections", int64(s.Connections))
	write("cairn_mqtt_sessions", int64(s.Sessions))
	write("cairn_mqtt_subscriptions", int64(s.Subscriptions))
	write("cairn_mqtt_queued_messages", int64(s.Queued))
	write("cairn_mqtt_retained_messages", int64(s.Retained))
	write("cairn_mqtt_retained_bytes", s.RetainedBytes)
	write("cairn_mqtt_memory_bytes", s.MemoryBytes)
	write("cairn_mqtt_memory_limit_bytes", s.MemoryBytesMax)
	write("cairn_mqtt_log_bytes", s.LogBytes)
	write("cairn_mqtt_log_limit_bytes", s.LogBytesMax)
	write("cairn_mqtt_received_messages_total", s.Received)
	write("cairn_mqtt_sent_messages_total", s.Sent)
	byReason("cairn_mqtt_dropped_messages_total", s.Dropped)
	write("cairn_mqtt_withheld_messages_total", s.Tallies[state.DroppedDenied].Count)
	byReason("cairn_mqtt_refused_total", s.Refused)
	byReason("cairn_mqtt_disconnects_total", s.Disconnects)
	write("cairn_mqtt_evicted_sessions_total", s.Evicted)
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}
