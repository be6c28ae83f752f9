package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// invites follows the manual's page: a person invites on one machine and joins on the others, once
// with the address that was printed, and once without.
func (s *suite) invites(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if err := l.switchOn(3); err != nil {
		return err
	}
	for _, m := range l.machines {
		if _, err := member(ctx, m); err != nil {
			return err
		}
	}
	out, err := l.machines[0].inside(s.cairn, "cluster", "invite").CombinedOutput()
	printed := regexp.MustCompile(`(?s)\n  cairn (join \S+)\n.*\n  (\S+)\n$`).FindStringSubmatch(string(out))
	if err != nil || printed == nil {
		return fmt.Errorf("cairn cluster invite: %w: %s", err, out)
	}
	for i, command := range []string{printed[1], "join"} {
		join := l.machines[i+1].inside(append([]string{s.cairn}, strings.Fields(command)...)...)
		join.Stdin = strings.NewReader(printed[2] + "\n")
		if out, err := join.CombinedOutput(); err != nil {
			return fmt.Errorf("cairn %s: %w: %s", command, err, out)
		}
	}
	if _, err := whole(ctx, l.machines); err != nil {
		return err
	}
	fmt.Println("ok     three commands make a cluster of three machines")
	return nil
}
