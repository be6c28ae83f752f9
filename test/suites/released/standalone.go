package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"cairn/test/nodes/box"
)

// standalone is a single node whose build changes. Its methods return the steps of a scenario.
// Commands use the build that the node has last started, and run in the directory home.
type standalone struct {
	*box.Node
	home, build string
}

func (s *suite) newStandalone(name string) (*standalone, error) {
	home := filepath.Join(s.dir, name)
	made, err := box.Join("", home, 1)
	if err != nil {
		return nil, err
	}
	return &standalone{Node: made[0], home: home}, nil
}

// start kills the node if it runs, and starts it with a build.
func (n *standalone) start(ctx context.Context, build string) step {
	return func() error {
		n.Kill()
		n.build = build
		return nodes{n.Node}.Start(ctx, build)
	}
}

func (n *standalone) stop() step { return func() error { return n.Stop(stopMax) } }

func (n *standalone) write(name, text string) step {
	return func() error { return os.WriteFile(filepath.Join(n.home, name), []byte(text), 0o600) }
}

// run runs a command once. Spaces separate its arguments.
func (n *standalone) run(ctx context.Context, command string) step {
	return func() error {
		_, err := runOn(ctx, n.build, n.home, n.Node, strings.Fields(command)...)
		return err
	}
}

// await repeats a command until its output contains a text, whatever its exit status is.
func (n *standalone) await(ctx context.Context, command, text string) step {
	return func() error {
		return eventually(ctx, func() error {
			out, err := runOn(ctx, n.build, n.home, n.Node, strings.Fields(command)...)
			if strings.Contains(out, text) {
				return nil
			}
			return errors.Join(err, fmt.Errorf("cairn %s prints %q, want %q in it", command, short(out), text))
		})
	}
}

// save runs a command once, and writes its output to a file.
func (n *standalone) save(ctx context.Context, command, name string) step {
	return func() error {
		out, err := runOn(ctx, n.build, n.home, n.Node, strings.Fields(command)...)
		if err != nil {
			return err
		}
		return n.write(name, out)()
	}
}

// secure creates an admin, and enables the security policy with the flags.
func (n *standalone) secure(ctx context.Context, flags string) step {
	return func() error {
		return inOrder(
			n.write("password", "an-admin-password"),
			n.run(ctx, "user create admin --role admin --password-file password"),
			n.run(ctx, "security enable "+flags),
		)
	}
}
