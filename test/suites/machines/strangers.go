package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/identity"
	"cairn/test/bench/measure"
	"cairn/test/budget"
	"cairn/test/nodes/process"
)

const (
	attemptsPerMinute = 10_000
	silentConnections = 256
	floodTime         = 15 * time.Second
	comparisons       = 4
)

// strange begins to join a cluster without its secret, as often as attemptsPerMinute says, beside
// connections on which it says nothing. It is this program on a machine of its own. What it says
// was made before, so that its own work slows nobody down.
func strange(ctx context.Context, address string) error {
	first, err := firstWords()
	if err != nil {
		return err
	}
	for range silentConnections {
		go func() {
			for ctx.Err() == nil { // the other end may give it up
				try(address, nil, time.Hour)
				pause(ctx, time.Second)
			}
		}()
	}
	ticker := time.NewTicker(time.Minute / attemptsPerMinute)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			go try(address, first, 2*time.Second)
		case <-ctx.Done():
			return nil
		}
	}
}

// try says something and waits for the connection's end.
func try(address string, words []byte, timeout time.Duration) {
	c, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(timeout))
	if _, err := c.Write(words); err == nil {
		_, _ = io.Copy(io.Discard, c)
	}
}

// firstWords are what a machine says first that wants to join.
func firstWords() ([]byte, error) {
	wrong, err := identity.NewSecret(rand.Reader)
	if err != nil {
		return nil, err
	}
	cfg, err := identity.Join(wrong)
	if err != nil {
		return nil, err
	}
	here, there := net.Pipe()
	go func() { _ = tls.Client(here, cfg).Handshake() }() // it ends with the pipe
	defer here.Close()
	defer there.Close()
	b := make([]byte, 16<<10)
	n, err := there.Read(b)
	return b[:n], err
}

// unauthenticated compares how long clients wait while a machine on the LAN tries to get in, and
// while none does.
func (s *suite) unauthenticated(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	if err := l.begin(ctx, 3); err != nil {
		return err
	}
	m, err := l.add(0)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(l.machines[0].address()+":9092"), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := waits(ctx, client, 5*time.Second); err != nil { // the topic, and caches
		return err
	}
	if err := s.compare(ctx, client, l.machines[0], m, self); err != nil {
		return err
	}
	log, err := os.ReadFile(l.machines[0].data + ".log")
	if err != nil || !strings.Contains(string(log), "rejected a connection on the inter-node port") {
		return fmt.Errorf("the machine has noticed no stranger: %w", err)
	}
	return nil
}

// compare measures calm and flood in turn. The stranger works on the same processors as the
// machines, and others may too: the median of the comparisons counts. One comparison is enough to
// show that clients are served.
func (s *suite) compare(ctx context.Context, client *kgo.Client, victim, m *machine, self string) error {
	var ratios measure.Figures
	for len(ratios) == 0 || budget.Enforced() && len(ratios) < comparisons {
		calm, err := waits(ctx, client, floodTime)
		if err != nil {
			return err
		}
		var unauthenticated process.Process
		if err := unauthenticated.Start(m.data+".log", nil, "ip", "netns", "exec", m.network, self, "-strange", victim.address()+":9601"); err != nil {
			return err
		}
		flood, err := waits(ctx, client, floodTime)
		gone := !unauthenticated.Running()
		unauthenticated.Kill()
		if gone {
			err = errors.Join(err, fmt.Errorf("the stranger ended: %w", unauthenticated.Exit()))
		}
		if err != nil {
			return err
		}
		before, after := percentile(calm, 99), percentile(flood, 99)
		ratios = append(ratios, float64(after)/float64(before))
		fmt.Printf("       99 %% of records are acknowledged within %.1f ms, and within %.1f ms beside %d attempts a minute and %d silent connections\n",
			before.Seconds()*1000, after.Seconds()*1000, attemptsPerMinute, silentConnections)
	}
	met := ratios.Median() <= budget.DisturbedRatio
	text := fmt.Sprintf("records take %v times as long beside the flood (budget %d)", ratios, budget.DisturbedRatio)
	if !met && budget.Enforced() {
		return errors.New(text)
	}
	fmt.Println(budget.Mark(met), text)
	return nil
}

// waits is how long each of the records took that one client sends, one after the other.
func waits(ctx context.Context, client *kgo.Client, length time.Duration) (all []time.Duration, err error) {
	for until := time.Now().Add(length); time.Now().Before(until); {
		began := time.Now()
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "waits", Value: []byte("a small record")}).FirstErr(); err != nil {
			return nil, fmt.Errorf("produce: %w", err)
		}
		all = append(all, time.Since(began))
	}
	return all, nil
}

func percentile(all []time.Duration, percent int) time.Duration {
	slices.Sort(all)
	return all[(len(all)-1)*percent/100]
}
