package uplink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/connect/translate"
	"cairn/engine/internal/services/schemas/lookup"
)

// ownSchemas identifies the finding of a refused mirror, which has no code of its own.
const ownSchemas = "this cluster already has schemas"

var errOwnSchemas = errors.New(ownSchemas + ", whose IDs could collide with the remote cluster's; " +
	"translate with " + translate.URLSetting + " instead, or delete topic " + lookup.Topic + " if it is an earlier mirror's")

// copiesRegistry reports whether a link copies the registry's topic under its own name.
func copiesRegistry(c task.Config) bool {
	return targetName(c, lookup.Topic) == lookup.Topic && selects(c)(lookup.Topic)
}

// selects returns the test for a link's source topics. A stored link may have invalid patterns.
func selects(c task.Config) func(topic string) bool {
	matcher, err := selector(c).Compile()
	return func(topic string) bool { return err == nil && matcher.Matches(topic) }
}

// sameRemote reports whether two links have a bootstrap server in common.
func sameRemote(a, b task.Config) bool {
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
func remoteNamer(c task.Config, d direction) func(local string) (string, bool) {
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
		(r.Mirrored || r.env.Schemas != nil && r.env.Schemas.Enabled())
}

// admitMirror refuses to begin a mirror in a registry that has schemas.
func (r *runner) admitMirror(ctx context.Context, t *topic) error {
	if !r.mirrors(t.name) || t.targetID != [16]byte{} {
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

// endMirror forgets a mirror that is no longer selected. The registry is writable from then on, so
// admitMirror must decide again if the topic is selected later.
func (r *runner) endMirror() {
	if t := r.topics[lookup.Topic]; t != nil && r.mirrors(t.name) && !copiesRegistry(r.env.Config) {
		r.remove(t)
		r.urgent = true
	}
}

// mirrorRefused reports whether a downlink is known to wait because of admitMirror.
func (r *runner) mirrorRefused(ctx context.Context, name string) bool {
	if r.env.Running == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	downlinks, _ := r.env.Running(ctx, "downlink") // the next survey asks again
	for _, link := range downlinks {
		for _, f := range link.Report.Findings {
			if link.Name == name && strings.Contains(f.Text, ownSchemas) {
				return true
			}
		}
	}
	return false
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
