package main

import (
	"context"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/platform/loopback"
)

// member is a node of a cluster that `cairn start` runs in this process.
type member struct {
	data, kafka, http string
	flags             []string
	stop              func()
}

func newMembers(t *testing.T, count int) []*member {
	t.Helper()
	address := func() string {
		a, err := loopback.Address()
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	var links []string
	for range count {
		links = append(links, address())
	}
	var all []*member
	for i := range count {
		m := &member{data: t.TempDir(), kafka: address(), http: address()}
		m.flags = []string{
			"start", "--data", m.data, "--join", strings.Join(links, ","), "--node", strconv.Itoa(i + 1),
			"--kafka-listen", m.kafka, "--http-listen", m.http, "--zookeeper-listen", "",
		}
		all = append(all, m)
	}
	return all
}

func (m *member) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { runWithin(ctx, m.flags, strings.NewReader(""), io.Discard, io.Discard) })
	m.stop = func() { cancel(); running.Wait() }
	t.Cleanup(m.stop)
}

// until repeats a command against the node until its output has some text, and returns the output.
func (m *member) until(t *testing.T, line, want string) string {
	t.Helper()
	args := append(strings.Fields(line), "--bootstrap", m.kafka)
	if args[0] == "doctor" {
		args = append(args, "--http", m.http)
	}
	for deadline := time.Now().Add(90 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		r := cairn("", args...)
		if strings.Contains(r.out+r.errs, want) {
			return r.out
		}
		if time.Now().After(deadline) {
			t.Fatalf("cairn %s does not print %q:\n%s%s", line, want, r.out, r.errs)
		}
	}
}

// Node 1 stops, falls out of sync, and is all that is left. The command that doctor names gives
// every partition a leader: with node 1's records, or empty where it had no replica.
func TestDoctorNamesTheCommandThatRecoversPartitions(t *testing.T) {
	if testing.Short() {
		t.Skip("recovers a cluster")
	}
	t.Parallel()
	nodes := newMembers(t, 3)
	for _, m := range nodes {
		m.start(t)
	}
	for _, m := range nodes {
		m.until(t, "doctor", "this node is serving clients")
	}
	left := nodes[0]
	left.until(t, "topic create replicated --partitions 1", "Created")
	left.until(t, "topic create single --partitions 3 --replicas 1", "Created")
	left.until(t, "produce replicated kept", "1 record acknowledged")
	left.until(t, "doctor", "all its replicas in sync (4 partitions)")
	left.stop()
	nodes[1].until(t, "produce replicated lost", "1 record acknowledged")
	nodes[1].stop()
	nodes[2].stop()
	if r := cairn("", "cluster", "recover", "--data", left.data, "--i-know-that-data-may-be-lost"); r.code != cli.ExitOK {
		t.Fatal(r.errs)
	}
	left.start(t)
	advice := left.until(t, "doctor", "3 partitions have no leader")
	named := regexp.MustCompile("permanently lost, `cairn (topic recover[^`]*)`").FindAllStringSubmatch(advice, -1)
	if len(named) != 1 {
		t.Fatalf("doctor names %d commands:\n%s", len(named), advice)
	}
	for line, want := range map[string]int{"topic recover": cli.ExitUsage, "topic recover single --i-know-that-data-may-be-lost": cli.ExitFailed} {
		if r := cairn("", append(strings.Fields(line), "--bootstrap", left.kafka)...); r.code != want {
			t.Errorf("cairn %s: exit code %d, want %d\n%s%s", line, r.code, want, r.out, r.errs)
		}
	}
	r := cairn("", append(strings.Fields(named[0][1]), "--bootstrap", left.kafka, "--json")...)
	outcomes := ""
	for _, row := range r.rows(t) {
		outcomes += row["records"].(string)[:1]
	}
	if r.code != cli.ExitOK || len(outcomes) != 3 || strings.Count(outcomes, "k") != 1 {
		t.Fatalf("exit code %d, want one partition kept and two lost:\n%s%s", r.code, r.out, r.errs)
	}
	if r := cairn("", "cluster", "remove", "2", "3", "--http", left.http); r.code != cli.ExitOK {
		t.Fatal(r.errs)
	}
	left.until(t, "doctor", "all its replicas in sync (4 partitions)")
	left.until(t, "consume replicated --from start --max 1 --idle 2s", "kept")
	for partition := range 3 {
		left.until(t, "produce single again --partition "+strconv.Itoa(partition), "1 record acknowledged")
	}
	left.until(t, named[0][1], "Every partition has a leader")
}
