package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/bench/measure"
	"cairn/test/budget"
	"cairn/test/nodes/process"
)

const (
	// watched is how long quiet and noise are each looked at.
	watched = 30 * time.Second
	// timeout is how long a program may take to say what it does.
	timeout = 20 * time.Second
)

// cpuRatioMax limits the CPU usage of discovery, as a multiple of each baseline's in the same period.
var cpuRatioMax = map[string]float64{"poll": budget.DiscoveryIdleRatio, "receive": budget.DiscoveryBusyRatio}

// lan is the machines: a namespace each, with the interface eth0. On avahi runs avahi-daemon, with
// the service file of cairn's packages; plain has nothing; others is where everybody else is;
// baseline runs the programs that CPU usage is compared with.
type lan struct {
	dir    string
	missed []error
}

// program runs on a machine, with its output in a file.
type program struct {
	process.Process
	log string
}

func (l *lan) start(machine string, arguments ...string) (*program, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &program{log: filepath.Join(l.dir, machine+"-"+arguments[0])}
	return p, p.Start(p.log, nil, append([]string{"ip", "netns", "exec", machine, self}, arguments...)...)
}

// reports waits until the program has said something, and gives all that it said.
func (p *program) reports(ctx context.Context, what string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, watched+timeout)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		b, err := os.ReadFile(p.log)
		if err != nil || strings.Contains(string(b), what) {
			return string(b), err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return "", fmt.Errorf("%s does not say %q, but %q", filepath.Base(p.log), what, b)
		}
	}
}

// judged prints a figure beside its bound.
func (l *lan) judged(name string, value float64, unit string, most float64) {
	mark := "ok    "
	if value > most {
		mark = "MISSED"
		l.missed = append(l.missed, fmt.Errorf("%s: %.4g%s, at most %.4g", name, value, unit, most))
	}
	fmt.Printf("%s %-58s %8.3g%s  (at most %.4g)\n", mark, name, value, unit, most)
}

// compareCPU runs a baseline during f, and checks the CPU usage of each program against it.
func (l *lan) compareCPU(ctx context.Context, baseline string, programs []*program, names []string, f func() error) error {
	b, err := l.start("baseline", baseline)
	if err != nil {
		return err
	}
	defer b.Kill()
	if _, err := b.reports(ctx, "started"); err != nil {
		return err
	}
	used, err := usage(append([]*program{b}, programs...), f)
	if err != nil {
		return err
	}
	fmt.Printf("       baseline %q: %.3g %% of a core\n", baseline, used[0])
	for i, name := range names {
		what, ratio, most := fmt.Sprintf("%s: %.3g %% of a core", name, used[i+1]), used[i+1]/used[0], cpuRatioMax[baseline]
		if budget.Enforced() {
			l.judged(what, ratio, " × baseline", most)
		} else {
			fmt.Printf("%s %-58s %8.3g × baseline  (budget %.4g)\n", budget.Mark(ratio <= most), what, ratio, most)
		}
	}
	return nil
}

func judge(ctx context.Context, dir string) error {
	l := &lan{dir: dir}
	beside, err := l.start("avahi", "announce", "beside")
	if err != nil {
		return err
	}
	defer beside.Kill()
	alone, err := l.start("plain", "announce", "alone")
	if err != nil {
		return err
	}
	defer alone.Kill()
	if _, err := beside.reports(ctx, "another program uses UDP port 5353"); err != nil {
		return err
	}
	if _, err := alone.reports(ctx, "announcing this node"); err != nil {
		return err
	}
	if err := l.everybodyIsFound(ctx); err != nil {
		return err
	}
	nodes := []*program{beside, alone}
	err = l.compareCPU(ctx, "poll", nodes, []string{"beside Avahi, idle", "alone, idle"}, func() error { return pause(ctx, watched) })
	if err != nil {
		return err
	}
	if err := l.noise(ctx, nodes); err != nil {
		return err
	}
	return errors.Join(l.missed...)
}

// everybodyIsFound looks from each machine.
func (l *lan) everybodyIsFound(ctx context.Context) error {
	for _, machine := range []string{"others", "avahi", "plain"} {
		b, err := l.start(machine, "browse")
		if err != nil {
			return err
		}
		defer b.Kill()
		for _, node := range []string{"cairn-on-avahi 9601 198.18.0.1\n", "alone 9601 198.18.0.2\n"} {
			if _, err := b.reports(ctx, node); err != nil {
				return err
			}
		}
	}
	fmt.Println("ok     each machine finds Avahi's node and the one without Avahi")
	return nil
}

// noise has others announce all the time, while both machines look for nodes.
func (l *lan) noise(ctx context.Context, nodes []*program) error {
	noise, err := l.start("others", "noise", "198.18.0.1")
	if err != nil {
		return err
	}
	defer noise.Kill()
	if _, err := noise.reports(ctx, "begun"); err != nil {
		return err
	}
	for _, machine := range []string{"avahi", "plain"} {
		b, err := l.start(machine, "browse")
		if err != nil {
			return err
		}
		defer b.Kill()
		nodes = append(nodes, b)
	}
	var reported string
	names := []string{"beside Avahi, announcing", "alone, announcing", "beside Avahi, looking for nodes", "alone, looking for nodes"}
	err = l.compareCPU(ctx, "receive", nodes, names, func() error {
		reported, err = noise.reports(ctx, "heard")
		return err
	})
	if err != nil {
		return err
	}
	var sent, requested, responded, received, legacy int
	_, line, _ := strings.Cut(reported, "\n")
	if _, err := fmt.Sscanf(line, "sent %d asked %d answered %d heard %d %d", &sent, &requested, &responded, &received, &legacy); err != nil {
		return fmt.Errorf("%q: %w", line, err)
	}
	rate := float64(sent) / watched.Seconds()
	if sent == 0 || requested == 0 {
		return fmt.Errorf("only %.0f announcements a second, and %d questions", rate, requested)
	}
	if rate < 100 {
		l.missed = append(l.missed, budget.Inconclusive("a noisy LAN", fmt.Errorf("only %.0f announcements a second", rate)))
	}
	fmt.Printf("       %.0f announcements a second, every other one in IPv6\n", rate)
	l.judged("queries from port 5353: 3 a search in each family", float64(received), "", 12)
	l.judged("queries from other ports: 3 a search in each family", float64(legacy), "", 12)
	l.judged(fmt.Sprintf("unicast questions to Avahi without an answer, of %d", requested), float64(requested-responded), "", 0)
	return nil
}

// usage is the processor time of programs during f, in percent of a core.
func usage(programs []*program, f func() error) ([]float64, error) {
	list := make([]float64, len(programs))
	began := time.Now()
	add := func(sign float64) error {
		for i, p := range programs {
			cpu, err := measure.CPU(p.PID())
			if err != nil {
				return err
			}
			list[i] += sign * cpu.Seconds()
		}
		return nil
	}
	if err := errors.Join(add(-1), f(), add(1)); err != nil {
		return nil, err
	}
	for i := range list {
		list[i] *= 100 / time.Since(began).Seconds()
	}
	return list, nil
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
