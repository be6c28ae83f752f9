package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/clients"
)

// connectorCases are the ways in which a release's connectors and transforms reach the new build.
var connectorCases = []struct {
	name  string
	nodes int
	run   func(*pipeline, context.Context) error
	since string // the first release to which the case applies; empty: every one
}{
	{"a rolling upgrade", 3, (*pipeline).roll, previousRelease},
	{"a kill and an upgrade", 1, (*pipeline).alternate, ""},
	{"the restore of the release's full backup", 1, (*pipeline).restore, ""},
}

// checkConnectors has the release start connectors and transforms, and the new build continue them.
func (s *suite) checkConnectors(ctx context.Context) error {
	for i, c := range connectorCases {
		if !s.atLeast(c.since) {
			continue
		}
		began, p := time.Now(), &pipeline{suite: s, home: filepath.Join(s.dir, fmt.Sprintf("connectors-%d", i))}
		err := p.start(ctx, c.nodes)
		if err == nil {
			err = c.run(p, ctx)
		}
		p.close()
		var faults []string
		if err != nil {
			faults = strings.Split(err.Error(), "\n")
		}
		s.outcome("connectors and transforms continue through "+c.name, began, faults)
	}
	return nil
}

// inOrder runs steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (p *pipeline) roll(ctx context.Context) error {
	for i := range p.nodes {
		if err := p.replace(ctx, i, p.new, false); err != nil {
			return fmt.Errorf("upgrade node %d: %w", i+1, err)
		}
	}
	return p.content(ctx, p.nodes, 0)
}

// alternate also downgrades to the previous release, because a task can move back to an old node
// during a rolling upgrade.
func (p *pipeline) alternate(ctx context.Context) error {
	p.mayRepeat = []string{"mqtt"} // at least once
	builds := []string{p.new}
	if p.atLeast(previousRelease) {
		builds = append(builds, p.old, p.new)
	}
	for i, binary := range builds {
		if err := p.replace(ctx, 0, binary, true); err != nil {
			return fmt.Errorf("change %d of the build: %w", i+1, err)
		}
	}
	return p.content(ctx, p.nodes, 0)
}

// replace changes a node's build while the uplink has a backlog, the outcome of the HTTP sink's
// request is unknown, and windows are open.
func (p *pipeline) replace(ctx context.Context, i int, binary string, kill bool) error {
	p.center.Kill()
	p.webhook.failing.Store(true)
	return inOrder(
		func() error { return p.feed(ctx) },
		func() error { return p.verify(ctx, "jq", "window", "file", "mqtt") },
		func() error { return p.webhook.awaitFailure(ctx) },
		func() error { return p.nodes.Replace(ctx, i, binary, kill) },
		func() error { p.webhook.failing.Store(false); return p.center.Start(ctx, p.new) },
		func() error { return p.round(ctx) },
	)
}

// restore checks that nothing is lost, and that transforms repeat nothing. The release's backups have
// no positions of other connectors, so those start again.
func (p *pipeline) restore(ctx context.Context) error {
	file := filepath.Join(p.home, "site.cairn")
	return inOrder(
		func() error { return p.cli(ctx, p.old, "backup", "--all", "--no-encryption", "--to", file) },
		func() error { p.nodes.Kill(); return os.RemoveAll(p.nodes[0].Data()) },
		func() error { return p.configure(false) },
		func() error { return p.nodes.Start(ctx, p.new) },
		func() error { // a node refuses a restore in the moment after its first start
			ctx, cancel := context.WithTimeout(ctx, serveMax)
			defer cancel()
			return clients.Until(ctx, func() error { return p.cli(ctx, p.new, "restore", file) })
		},
		func() error { return p.verify(ctx) },
		func() error {
			p.mayRepeat = []string{"uplink", "downlink", "http", "mqtt", "file"}
			return p.configure(true)
		},
		func() error { return p.nodes.Replace(ctx, 0, p.new, false) },
		func() error { return p.resume(ctx, p.new) },
		func() error { return p.round(ctx) },
	)
}
