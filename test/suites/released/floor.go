package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/nodes/box"
)

const (
	// startRefusal is what a node prints that does not start beside older nodes, and peerRefusal
	// what a running node logs about an older one.
	startRefusal = "install release " + previousRelease + " on every node first, or stop all nodes"
	peerRefusal  = "refusing a node that runs a release older than " + previousRelease
)

// checkFloor mixes the new build with a release that is too old for it, in both directions.
func (s *suite) checkFloor(ctx context.Context) error {
	if s.atLeast(previousRelease) {
		return nil
	}
	home := filepath.Join(s.dir, "floor")
	made, err := box.Join("", home, 3)
	if err != nil {
		return err
	}
	all := nodes(made)
	defer all.Kill()
	upgraded, last := all[:2], all[2]
	create := func() error {
		return withKafka(ctx, all.Kafka(), func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
			return createTopic(ctx, admin, "jobs", 1, nil)
		})
	}
	// The offline node's stored record lacks this feature, unless its release had share groups.
	useLaterFeature := func() error {
		_, err := awaitOn(ctx, s.new, home, all[0], "group", "alter", "workers", "--config", "errors.deadletterqueue.topic.name=dlq.jobs")
		return err
	}
	requireTLS := func() error {
		if !s.atLeast(secondRelease) {
			return nil
		}
		return eventually(ctx, func() error { return invite(ctx, s.old, all) })
	}
	inSync := func() error { return awaitInSync(ctx, all) }
	s.scenario("the new build writes nothing beside older nodes, and the release starts again",
		func() error { return all.Start(ctx, s.old) }, inSync, requireTLS, create,
		func() error { return all[0].Stop(stopMax) },
		func() error { return s.refusesToStart(ctx, all[0]) },
		func() error { return all[:1].Start(ctx, s.old) }, inSync,
	)
	s.scenario("after a full stop, upgraded nodes serve, and refuse an older node until it is upgraded",
		func() error { all.Kill(); return upgraded.Start(ctx, s.new) },
		useLaterFeature,
		last.Spawn,
		func() error { return eventually(ctx, func() error { return hasLogged(all[0], peerRefusal) }) },
		func() error { return all.Replace(ctx, 0, s.new, false) },
		func() error {
			if box.Ready(last.HTTP) {
				return errors.New("the older node serves")
			}
			return nil
		},
		func() error { return all.Replace(ctx, 2, s.new, true) }, inSync,
	)
	return nil
}

// refusesToStart checks that the new build exits with the message, and changes no file.
func (s *suite) refusesToStart(ctx context.Context, node *box.Node) error {
	before, err := checksums(node.Data())
	if err != nil {
		return err
	}
	err = nodes{node}.Start(ctx, s.new)
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		return errors.Join(errors.New("the new build has not exited beside older nodes"), err)
	}
	node.Kill()
	after, err := checksums(node.Data())
	if changed := append(before.Lost(after), after.Lost(before)...); len(changed) > 0 {
		return fmt.Errorf("the new build has changed files:\n%s", strings.Join(changed, "\n"))
	}
	return errors.Join(err, hasLogged(node, startRefusal))
}

func hasLogged(node *box.Node, text string) error {
	name := filepath.Join(filepath.Dir(node.Data()), "cairn.log")
	log, err := os.ReadFile(name)
	if err == nil && !strings.Contains(string(log), text) {
		err = fmt.Errorf("%s lacks %q", name, text)
	}
	return err
}

// checksums returns the modification time and the checksum of every file below a directory.
func checksums(dir string) (Facts, error) {
	all := Facts{}
	return all, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		b, err := os.ReadFile(name)
		all[name] = fmt.Sprintf("%d %x", info.ModTime().UnixNano(), sha256.Sum256(b))
		return err
	})
}
