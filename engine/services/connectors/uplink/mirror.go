package uplink

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink/translate"
)

// A connector does not copy into the target's topic `_schemas`. Either the target's registry has
// other schemas, whose IDs could collide, or it has versions that the source has lost in a restore.
// Translate the IDs instead, or import those versions. It is bad if the refusal persists. Grade:
// note or bad.
const codeMirrorRefused task.Code = "link-mirror-refused"

var (
	errOwnSchemas = errors.New("this cluster already has schemas, whose IDs could collide with the remote cluster's; " +
		"translate with " + translate.URLSetting + " instead, or delete topic " + lookup.Topic + " if it is an earlier mirror's")
	errTargetSchemas = errors.New("the target's registry has other schemas, whose IDs the copy could overwrite; " +
		"translate with " + translate.URLSetting + " instead, or set " + schemaCheckSetting + "=false if the IDs and subjects cannot collide")
)

// inspection is what guardRegistry has learned about a target topic.
type inspection struct {
	topicID [16]byte
	next    int64 // the offset up to which it was read
	foreign bool
	former  formerVersions
}

// copiesRegistry reports whether a link copies the registry's topic under its own name.
func copiesRegistry(c settings.Config) bool {
	return targetName(c, lookup.Topic) == lookup.Topic && selects(c)(lookup.Topic)
}

// selects returns the test for a link's source topics. A stored link may have invalid patterns.
func selects(c settings.Config) func(topic string) bool {
	matcher, err := selector(c).Compile()
	return func(topic string) bool { return err == nil && matcher.Matches(topic) }
}

// sameRemote reports whether two links have a bootstrap server in common.
func sameRemote(a, b settings.Config) bool {
	return slices.ContainsFunc(a.List("bootstrap.servers"), func(server string) bool { return slices.Contains(b.List("bootstrap.servers"), server) })
}

// Mirror describes the downlink that copies a remote schema registry, or returns nil. A topic's
// subjects are those of its copy or its source in that remote cluster.
func Mirror(ofType func(string) []task.Peer) *lookup.Mirror {
	downlinks := ofType("downlink")
	i := slices.IndexFunc(downlinks, func(p task.Peer) bool { return copiesRegistry(p.Config) })
	if i < 0 {
		return nil
	}
	var namers []func(string) (string, bool)
	for j, p := range slices.Concat(downlinks, ofType("uplink")) {
		if sameRemote(p.Config, downlinks[i].Config) {
			namers = append(namers, remoteNamer(p.Config, j >= len(downlinks)))
		}
	}
	return &lookup.Mirror{Link: downlinks[i].Name, Subject: func(local string) string {
		topic, suffix := translate.SplitSubject(local)
		for _, name := range slices.Backward(namers) { // uplinks first: their topics have the producers
			if remote, ok := name(topic); ok && topic != "" {
				return remote + suffix
			}
		}
		return local
	}}
}

// remoteNamer returns the function that gives the remote name of a local topic, if the link has it.
func remoteNamer(c settings.Config, d direction) func(local string) (string, bool) {
	selected := selects(c)
	before, after, _ := strings.Cut(targetName(c, "/"), "/")
	return func(local string) (string, bool) {
		if d == up {
			return targetName(c, local), selected(local)
		}
		remote := strings.TrimSuffix(strings.TrimPrefix(local, before), after)
		return remote, selected(remote) && targetName(c, remote) == local
	}
}

// mirrors reports whether a source topic becomes this cluster's registry. Until the registry is
// enabled, its topic is copied like any other. A mirror remains one when the registry is disabled
// again, or a refused mirror would then overwrite this cluster's schemas.
func (r *runner) mirrors(topic string) bool {
	return r.direction == down && topic == lookup.Topic && targetName(r.env.Config, topic) == topic &&
		(r.Mirrored || hasRegistry(r.env))
}

func hasRegistry(env *task.Env) bool { return env.Schemas != nil && env.Schemas.Enabled() }

// admitMirror refuses to begin a mirror in a registry that has schemas, and to continue it in one
// that has its own.
func (r *runner) admitMirror(ctx context.Context, t *topic) error {
	switch {
	case !r.mirrors(t.name):
		return nil
	case t.targetID != [16]byte{} && !r.env.Schemas.HasOwnSchemas():
		return nil
	}
	subjects, err := r.subjects(ctx)
	if err != nil {
		return fmt.Errorf("read this cluster's schemas: %w", err)
	}
	if len(subjects) > 0 {
		return errOwnSchemas
	}
	return nil
}

// guardRegistry is admitMirror for every other link that writes to a registry's topic. It reads what
// others have written there. Without cairn's registry, a link that has begun keeps copying.
func (r *runner) guardRegistry(ctx context.Context, s *stream, meta *kafkaclient.Topic) error {
	t := s.topic
	begins := meta.ID != t.targetID || s.partition < 0
	if t.target != lookup.Topic || r.mirrors(t.name) || !r.env.Config.Bool(schemaCheckSetting) || !begins && !hasRegistry(r.env) {
		return nil
	}
	if t.inspected.topicID != meta.ID {
		t.inspected = inspection{topicID: meta.ID}
	}
	c := copies{seed: r.seed, next: t.inspected.next, clusters: []string{r.RemoteCluster}, only: isSchemaRecord}
	switch {
	case t.inspected.foreign:
		return errTargetSchemas
	case begins && hasRegistry(r.env) && s.overlap.end == 0:
		c.clusters = nil // earlier copies may be from a deleted topic, whose IDs were assigned again
	case r.direction == up:
		c.clusters = append([]string{r.env.ClusterID}, r.Former...)
	}
	if !begins && s.partition == 0 {
		c.next = max(c.next, s.written)
	}
	err := r.inspect(ctx, t, &c)
	if t.inspected.next, t.inspected.foreign = c.next, c.foreign > 0; t.inspected.foreign {
		return errTargetSchemas
	}
	if err == nil && r.direction == up && len(r.Former) > 0 && hasRegistry(r.env) {
		err = t.inspected.former.guard(ctx, r.env.Schemas, r.Former, func(c *copies) error { return r.inspect(ctx, t, c) })
	}
	if delivery.Withheld(err) {
		return fmt.Errorf("the topic has records that cannot be read (%w), so the connector assumes that %w", err, errTargetSchemas)
	}
	return err
}

// isSchemaRecord ignores settings, and the NOOP records that even a read-only registry writes.
func isSchemaRecord(r *delivery.Record) bool {
	return r.Value != nil && bytes.Contains(r.Key, []byte(`"SCHEMA"`))
}

// inspect reads a target's first partition up to its end, or to a foreign record.
func (r *runner) inspect(ctx context.Context, t *topic, c *copies) error {
	start, end := r.target.newLookup(t, 0, kafkaclient.Earliest), r.target.newLookup(t, 0, kafkaclient.Latest)
	r.target.Client.ListOffsets(ctx, []*kafkaclient.Lookup{start}, false)
	r.target.Client.ListOffsets(ctx, []*kafkaclient.Lookup{end}, false)
	if err := cmp.Or(start.Err, end.Err); err != nil {
		return err
	}
	c.next = max(c.next, start.Offset)
	for read := 0; c.next < end.Offset && c.foreign == 0; c.list = nil {
		from := c.next
		data, err := r.target.Read(ctx, end.Partition, from, r.requestBytes, nil)
		if err != nil {
			return err
		}
		c.read(&r.builder.streamer, data, r.builder.recordBytesMax+1<<10)
		if read += len(data); c.next == from || read > limits.UplinkScanBytesMax {
			return fmt.Errorf("the search for other schemas has stopped at offset %d", c.next)
		}
	}
	return nil
}

// endMirror forgets a mirror that is no longer selected. The registry is writable from then on, so
// admitMirror must decide again if the topic is selected later.
func (r *runner) endMirror() {
	if t := r.topics[lookup.Topic]; t != nil && r.mirrors(t.name) && !copiesRegistry(r.env.Config) {
		r.remove(t)
		r.urgent = true
	}
}

// mirrorRefused reports whether a link is known to wait because of admitMirror or guardRegistry.
func mirrorRefused(ctx context.Context, env *task.Env, p task.Peer) bool {
	return refusesMirror(reportOf(ctx, env, p))
}

func refusesMirror(report task.Report) bool {
	return slices.ContainsFunc(report.Findings, func(f task.Finding) bool { return f.Code == codeMirrorRefused })
}

// reportOf returns the report of a link, which is empty unless the link is known to run.
func reportOf(ctx context.Context, env *task.Env, p task.Peer) task.Report {
	if env.Running == nil {
		return task.Report{}
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	links, _ := env.Running(ctx, p.Config.String(task.TypeSetting)) // the next survey asks again
	for _, link := range links {
		if link.Name == p.Name {
			return link.Report
		}
	}
	return task.Report{}
}

// restartMirror copies the registry again after its local topic was deleted. Other topics continue
// with their new records, but a registry needs all of them.
func (r *runner) restartMirror(t *topic) {
	if r.mirrors(t.name) && !t.inFlight() && r.topics[t.name] == t {
		for _, s := range t.streams {
			r.source.forget(s)
		}
		t.meta, r.discoverAt = nil, time.Time{}
		r.remove(t)
		r.note(codeChanged, "topic "+t.name+" was deleted, and is copied again from its start")
	}
}
