package uplink

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/limits"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

// How often the source is asked for new topics and partitions. A remote source costs bytes.
const (
	discoverLocal  = 2 * time.Second
	discoverRemote = 5 * time.Minute
)

// selection says which topics are copied, and how urgently.
type selection struct {
	matcher    *hold.Matcher
	priorities []*hold.Matcher
	// named lists the topics that are selected by name. With patterns, all topics must be listed.
	named    []string
	patterns bool
	// checksum changes with the settings that select topics.
	checksum uint32
}

func newSelection(c settings.Config) (sel selection, err error) {
	s := selector(c)
	if sel.matcher, err = s.Compile(); err != nil {
		return sel, err
	}
	sel.named = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(s.Topics))), func(name string) bool { return !sel.matcher.Matches(name) })
	sel.patterns, sel.checksum = len(s.Patterns) > 0, crc32.ChecksumIEEE(s.Encode())
	for _, pattern := range c.List("topics.priority") {
		m, err := hold.Selector{Patterns: []string{expression(pattern)}}.Compile()
		if err != nil {
			return sel, err
		}
		sel.priorities = append(sel.priorities, m)
	}
	return sel, nil
}

// list returns the metadata of the selected topics. A named topic that is missing has an Err.
func (sel *selection) list(ctx context.Context, client *kafkaclient.Client) (map[string]*kafkaclient.Topic, error) {
	if !sel.patterns {
		return client.Metadata(ctx, append([]string{}, sel.named...))
	}
	topics, err := client.Metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(topics, func(name string, t *kafkaclient.Topic) bool {
		return t.Internal || settings.CheckTopic(name) != nil || !sel.matcher.Matches(name)
	})
	for _, name := range sel.named {
		if topics[name] == nil {
			topics[name] = &kafkaclient.Topic{Name: name, Err: kerr.UnknownTopicOrPartition}
		}
	}
	return topics, nil
}

func (sel *selection) priority(name string) int {
	if i := slices.IndexFunc(sel.priorities, func(m *hold.Matcher) bool { return m.Matches(name) }); i >= 0 {
		return i
	}
	return len(sel.priorities)
}

// discover matches the state with the source's topics.
func (r *runner) discover(ctx context.Context) error {
	if r.restored != nil {
		if err := r.mapRestored(ctx); err != nil {
			return err
		}
	}
	r.endMirror()
	listed, err := r.selection.list(ctx, r.source.Client)
	if err != nil {
		return fmt.Errorf("list the source's topics: %w", err)
	}
	r.notes, r.streams = nil, nil
	settled, complete, partitions := true, true, 0
	for _, t := range r.sortedTopics() {
		meta := listed[t.name]
		switch gone := meta == nil || errors.Is(meta.Err, kerr.UnknownTopicOrPartition); {
		case !r.selection.matcher.Matches(t.name):
		case gone || meta.Err == nil && t.id != [16]byte{} && meta.ID != [16]byte{} && meta.ID != t.id:
			settled = r.retire(ctx, t, !gone) && settled
		}
		if r.topics[t.name] != nil && t.meta == nil && meta == nil && len(r.topics) >= limits.UplinkTopicsMax && !t.inFlight() {
			r.remove(t) // its positions make room for a topic that exists
		}
		if r.topics[t.name] != nil {
			partitions += len(t.streams)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		err := r.adopt(ctx, listed[name], &partitions)
		if err != nil && len(r.notes) < findingsMax {
			r.notes = append(r.notes, sourceFinding(name, err))
		}
		settled = settled && !kafkaclient.Is(err, kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable)
		complete = complete && (err == nil || errors.Is(err, kerr.UnknownTopicOrPartition))
	}
	r.recordSelection(complete)
	if len(listed) == 0 {
		r.notes, settled = append(r.notes, task.Finding{Code: codeTopicMissing, BadAfter: doctor.Deliberate, Text: "no topic of the source matches the setting topics"}), false
	}
	for _, t := range r.sortedTopics() {
		if r.selection.matcher.Matches(t.name) {
			r.streams = append(r.streams, t.streams...)
		}
	}
	if r.restored != nil {
		r.markOverlaps()
	}
	if !r.Started {
		r.Started, r.dirty = true, true
	}
	r.scheduleDiscovery(settled)
	return nil
}

// recordSelection updates totals.Selection after a discovery, which is complete if it has adopted
// every listed topic. An uplink records nothing, because its hold counts deleted records.
func (r *runner) recordSelection(complete bool) {
	var checksum uint32
	if r.direction == down && (complete || r.knowsOlderPartitions()) {
		checksum = r.selection.checksum
	}
	if r.Selection != checksum {
		r.Selection, r.dirty, r.urgent = checksum, true, true
	}
}

// knowsOlderPartitions reports whether a partition without a stream must have been created after
// the link selected its topic.
func (r *runner) knowsOlderPartitions() bool {
	return r.Selection != 0 && r.Selection == r.selection.checksum && r.restored == nil
}

// startOffset returns where to begin in a topic's newly discovered partitions.
func (r *runner) startOffset(topic string) int64 {
	switch {
	case r.mirrors(topic):
	case !r.Started && r.env.Config.String("start.from") == "latest":
		return reader.Latest
	case r.knowsOlderPartitions():
		return 0 // unlike Earliest, this counts the records that are already deleted
	}
	return reader.Earliest
}

func (r *runner) scheduleDiscovery(settled bool) {
	r.link.undiscovered.Observe(slices.ContainsFunc(r.notes, mayPass))
	pause := discoverLocal
	switch {
	case r.direction == up:
	case settled:
		pause, r.unsettled = discoverRemote, 0
	default:
		pause, r.unsettled = min(time.Second<<min(r.unsettled, 10), discoverRemote), r.unsettled+1
	}
	r.discoverAt = time.Now().Add(pause)
}

// adopt follows a topic that the source has listed.
func (r *runner) adopt(ctx context.Context, meta *kafkaclient.Topic, partitions *int) error {
	if meta.Err != nil {
		return meta.Err
	}
	t, target := r.topics[meta.Name], targetName(r.env.Config, meta.Name)
	if err := settings.CheckTopic(target); err != nil {
		return err
	}
	if t == nil {
		t = &topic{name: meta.Name}
	}
	added := max(len(meta.Leaders)-len(t.streams), 0)
	switch {
	case t.id != [16]byte{} && meta.ID != [16]byte{} && meta.ID != t.id:
		return nil // its predecessor is not retired yet
	case added > 0 && (*partitions+added > limits.UplinkPartitionsMax || r.topics[t.name] == nil && len(r.topics) >= limits.UplinkTopicsMax):
		return fmt.Errorf("a connector copies at most %d topics and %d partitions; divide them among several connectors", limits.UplinkTopicsMax, limits.UplinkPartitionsMax)
	}
	if r.topics[t.name] == nil {
		if err := r.continueRestored(ctx, t, meta); err != nil {
			return err
		}
	}
	*partitions += added
	t.grow(len(meta.Leaders), r.startOffset(t.name))
	r.pollDue = r.pollDue || added > 0
	r.touch(t.streams[len(t.streams)-added:]...)
	if t.id == [16]byte{} && meta.ID != t.id {
		t.id = meta.ID
		r.touch(t.streams...)
	}
	for _, s := range t.streams {
		if s.Follow(meta) {
			r.source.forget(s)
		}
	}
	if t.meta == nil && r.direction == up {
		r.env.Meters.UseTopic(t.name)
	}
	r.topics[t.name], t.meta, t.gone, t.priority = t, meta, false, r.selection.priority(t.name)
	if r.mirrors(t.name) {
		t.priority = -1 // a schema must arrive before its records
		if !r.Mirrored {
			r.Mirrored, r.dirty, r.urgent = true, true, true
		}
	}
	return nil
}

// retire ends a topic that was deleted, once its last batches are settled, and reports whether nothing
// is left to do. A remote topic that is only missing keeps its positions: the metadata may be stale.
func (r *runner) retire(ctx context.Context, t *topic, recreated bool) bool {
	t.meta, t.gone = nil, true
	for _, s := range t.streams {
		s.Follow(nil)
		r.source.forget(s)
	}
	if t.inFlight() || r.direction == down && !recreated {
		return !t.inFlight()
	}
	harm, err := r.source.Retire(ctx, t.name, t.streams, t.retired())
	if err != nil {
		return false
	}
	if recreated {
		harm.Cause += " and created again"
	}
	r.remove(t)
	r.noteHarm(harm)
	return true
}
