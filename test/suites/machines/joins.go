package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/budget"
)

const refusal = 15 * time.Second // for which a machine is watched that must not get in

// joins has a machine with the secret join a cluster, and keeps out those without.
func (s *suite) joins(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := l.begin(ctx, 3); err != nil {
		return err
	}
	fourth, err := l.add(0, "--secret-file", l.secret)
	if err == nil {
		err = fourth.on()
	}
	if err != nil {
		return err
	}
	took, err := member(ctx, fourth)
	if err != nil {
		return err
	}
	if err := budget.CheckTime("a further machine with the secret belongs to the cluster", took, budget.Join); err != nil {
		return err
	}
	if err := l.wrongSecret(ctx, fourth); err != nil {
		return err
	}
	if err := l.copied(ctx, l.machines[2]); err != nil {
		return fmt.Errorf("a copied disk: %w", err)
	}
	return l.stolen(ctx, fourth)
}

// wrongSecret has a machine try that has another cluster's secret.
func (s *site) wrongSecret(ctx context.Context, known *machine) (err error) {
	other := filepath.Join(s.dir, "other-secret")
	out, err := exec.Command(s.cairn, "cluster", "secret", "new").Output()
	if err == nil {
		err = os.WriteFile(other, out, 0o600)
	}
	if err != nil {
		return err
	}
	m, err := s.add(0, "--secret-file", other, "--join", known.address()+":9601")
	if err == nil {
		err = m.on()
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.remove(m)) }()
	pause(ctx, refusal)
	if c, err := m.cluster(); err != nil || c.Leader != 0 || !strings.Contains(c.Problem, "belongs to no cluster") {
		return fmt.Errorf("a machine with another secret: %+v, %w", c, err)
	}
	fmt.Println("ok     a machine with another secret stays outside")
	return nil
}

// copied starts a copy of a machine's disk on another machine. The copy belongs as a new node, and
// the machine itself notices nothing.
func (s *site) copied(ctx context.Context, from *machine) error {
	from.off()
	m, err := s.add(0, from.flags...)
	if err == nil {
		err = exec.Command("cp", "-a", from.data, m.data).Run()
	}
	if err == nil {
		err = from.on()
	}
	if err == nil {
		_, err = member(ctx, from)
	}
	if err == nil {
		err = m.on()
	}
	if err != nil {
		return err
	}
	if err := until(ctx, 2*time.Minute, func() bool {
		for _, one := range s.machines {
			c, err := one.cluster()
			if err != nil || !one.ready() || len(c.Members) != len(s.machines) {
				return false
			}
		}
		return true
	}); err != nil {
		c, _ := m.cluster()
		return fmt.Errorf("it does not belong as a new machine: %w; it says %q", err, c.Problem)
	}
	log, err := os.ReadFile(from.data + ".log")
	if err != nil || strings.Contains(string(log), "restarting the node") {
		return fmt.Errorf("the machine itself was disturbed: see %s.log, %w", from.data, err)
	}
	return budget.CheckTime("a copied disk belongs to the cluster as a new machine, and disturbs nobody", time.Since(m.started), budget.JoinCopied)
}

// stolen evicts a machine, which then tries to come back with its whole disk and the secret that it
// knew.
func (s *site) stolen(ctx context.Context, m *machine) error {
	id, err := os.ReadFile(filepath.Join(m.data, "box.toml"))
	if err != nil {
		return err
	}
	number := ""
	for line := range strings.Lines(string(id)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), " = "); ok && (key == "box" || key == "number" || key == "id") {
			number = value
		}
	}
	if out, err := s.machines[0].inside(s.cairn, "cluster", "evict", number).CombinedOutput(); err != nil {
		return fmt.Errorf("evict %s: %w: %s", number, err, out)
	}
	m.off()
	if err := m.on(); err != nil {
		return err
	}
	pause(ctx, refusal)
	c, err := m.cluster()
	if err != nil || m.ready() || c.Leader != 0 {
		return fmt.Errorf("an evicted machine is back: %+v, %w", c, err)
	}
	fmt.Printf("ok     an evicted machine stays outside: %s\n", c.Problem)
	return nil
}
