package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/identity"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/plaintext"
	"cairn/platform/vfs"
)

// secretIn reads a secret as people save it.
func secretIn(file string) (*identity.Secret, error) {
	b, err := plaintext.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("secret-file: %w", err)
	}
	text, _ := plaintext.Decode(b)
	s, err := parseSecret(string(text))
	if err != nil {
		return nil, fmt.Errorf("secret-file %s: %w", file, err)
	}
	return &s, nil
}

// secretLine is where the cairn.toml of a flashed machine has the secret.
var secretLine = regexp.MustCompile(`(?mi)^\s*"?secret"?\s*=(.*)$`)

// parseSecret reads the first line that is no comment, or what a cairn.toml says.
func parseSecret(text string) (identity.Secret, error) {
	if is := secretLine.FindStringSubmatch(text); is != nil {
		text, _, _ = strings.Cut(is[1], "#")
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			return identity.ParseSecret(line)
		}
	}
	return identity.Secret{}, errors.New("no join secret found: `cairn cluster secret` prints a cluster's secret, and `cairn cluster secret new` generates one")
}

// waitingPause is the time between two looks at what a machine waits for, for the service manager.
const waitingPause = 5 * time.Second

// form waits until the machine belongs to a cluster. One that does, or that somebody uses alone,
// waits for nothing.
func (l *life) form(ctx context.Context, nodeConfig node.Config) error {
	wall := clock.System()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() {
		select {
		case <-l.restarts:
			end(errUpgrade) // nobody has to wait for a machine that belongs to no cluster
		case <-ctx.Done():
		}
	}()
	return node.Form(ctx, nodeConfig, node.Deps{
		Runtime: mailbox.NewThreads(wall), Clock: wall, FS: vfs.OS(), Observer: observe.New(l.log), Random: rand.Reader,
		Listen: func(network, address string) (net.Listener, error) { return l.site.Listen(ctx, network, address) },
		Dial:   l.site.DialContext,
	}, node.Forming{
		Secret: *nodeConfig.Secret, Expect: l.cfg.Expect, Own: l.ownAddress, Listen: l.cfg.LinkListen,
		Waits: func(name string, waits func() string) {
			if _, text, err := net.SplitHostPort(l.cfg.LinkListen); err == nil && !onLoopback(l.cfg.LinkListen) {
				port, _ := strconv.Atoi(text) // checked with the settings
				l.presence.set(l.site, l.log, name, node.Waiting(name, port, *nodeConfig.Secret))
			}
			go l.tellWaits(ctx, waits)
		},
		Find: func(found func(string)) {
			go lookUp(ctx, l.site, l.cfg.Join, found)
			go func() {
				if err := findMachines(ctx, l.site, *nodeConfig.Secret, func(address string, _ bool) { found(address) }); err != nil {
					l.log.Debug("multicast discovery is unavailable", "error", err)
				}
			}()
		},
	})
}

// ownAddress is where other machines reach this one; "" while it has no address.
func (l *life) ownAddress() string {
	own, err := ownAddress("")
	host, _, _ := net.SplitHostPort(own)
	_, port, wrong := net.SplitHostPort(l.cfg.LinkListen)
	if err != nil || wrong != nil {
		return own
	}
	return net.JoinHostPort(host, port)
}

// tellWaits says what the machine waits for to the service manager, which gives up a start of which
// it hears nothing.
func (l *life) tellWaits(ctx context.Context, waits func() string) {
	ticker := time.NewTicker(waitingPause)
	defer ticker.Stop()
	for {
		tellStart("waiting for " + waits())
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
