package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cairn/cmd/cairn/cli"
)

// serveQueue starts a node with the topic jobs, which the share group w reads from the start.
func serveQueue(t *testing.T, values string) *testNode {
	s := serveNode(t, map[string]string{"group.share.min.record.lock.duration.ms": "1000"})
	s.report([]step{{line: "topic create jobs"}, {line: "produce jobs " + values}, {line: "group reset w --share --topic jobs --to start"}})
	return s
}

func (s *testNode) work(flags, command string) result {
	return s.doArgs("", append(strings.Fields("consume jobs --share w --retry-delay 0s "+flags), "--exec", command))
}

func TestShareGroupCommands(t *testing.T) {
	t.Parallel()
	serveQueue(t, "a b c").report([]step{
		{line: "consume jobs --share w --max 2", out: []string{"a b"}},
		{line: "group list", out: []string{"w Empty share share"}},
		{line: "group describe w", out: []string{"Share group w: Empty, 0 members, lag 1", "w jobs 0 2 3 1 0"}},
		{line: "consume jobs --share w --idle 100ms --json", out: []string{`"offset":2`}},
		{line: "group reset w --topic jobs --offset 1"},
		{line: "group describe w --json", out: []string{`"start":1`, `"lag":2`}},
		{line: "group settings w", out: []string{"share.delivery.count.limit 5"}},
		{line: "group alter w --config cairn.share.progress.timeout.ms=2h"},
		{line: "group settings w", out: []string{"cairn.share.progress.timeout.ms 7200000"}},
		{line: "group delete w"},
		{line: "group describe w", code: cli.ExitFailed, errs: "does not exist"},
		{line: "group reset readers --topic jobs --to start"},
		{line: "group reset readers --share --topic jobs --to start", code: cli.ExitFailed, errs: "not a share group"},
		{line: "consume jobs --share readers", code: cli.ExitFailed, errs: "not a share group"},
		{line: "consume jobs --exec true", code: cli.ExitUsage, errs: "requires --share"},
		{line: "consume jobs --share w --exec=", code: cli.ExitUsage, errs: "--exec is empty"},
		{line: "consume jobs --share w --from start", code: cli.ExitUsage, errs: "cairn group reset w --share"},
		{line: "consume jobs --share w --group g", code: cli.ExitUsage},
	})
}

func TestExitStatusDecidesAboutARecord(t *testing.T) {
	t.Parallel()
	s := serveQueue(t, "0 65 1")
	r := s.work("--max 7", `status=$(cat); printf '%s ' $RECORD_OFFSET:$RECORD_DELIVERY_COUNT; exit $status`)
	if r.code != cli.ExitOK || r.out != "0:1 1:1 2:1 2:2 2:3 2:4 2:5 " || !strings.Contains(r.errs, "jobs-0 at offset 1: the command rejected") {
		t.Errorf("%+v", r)
	}
	s.report([]step{{line: "group describe w", out: []string{"lag 0"}}, {line: "produce jobs $(exit);\xff"}})
	for range 6 { // more often than the delivery limit
		if r := s.work("--idle 30s", "cat | ./missing"); r.code != cli.ExitFailed || !strings.Contains(r.errs, "cannot run the command") {
			t.Fatalf("%+v", r)
		}
	}
	if r := s.work("--max 1", "echo 'a"); r.code != cli.ExitUsage || !strings.Contains(r.errs, "not a valid shell command") {
		t.Errorf("%+v", r)
	}
	if r := s.work("--max 1 --exec-timeout 50ms", "sleep 600 | cat"); !strings.Contains(r.errs, "delivery 1 failed: the command was killed after 50ms") {
		t.Errorf("%+v", r)
	}
	if r := s.work("--max 1", "cat"); r.out != "$(exit);\xff" || r.errs != "" {
		t.Errorf("%+v", r)
	}
}

// A job that outlasts the lock keeps its record, and holds no other.
func TestALongJobKeepsItsRecord(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for longer than a lock lasts")
	}
	t.Parallel()
	s, gate := serveQueue(t, "slow other"), filepath.Join(t.TempDir(), "gate")
	s.report([]step{{line: "group alter w --config share.record.lock.duration.ms=3s"}})
	if err := syscall.Mkfifo(gate, 0o600); err != nil {
		t.Fatal(err)
	}
	first := make(chan result)
	go func() { first <- s.work("--max 1", fmt.Sprintf("cat - %q", gate)) }()
	running, err := os.OpenFile(gate, os.O_WRONLY, 0) // waits for the job, which waits for Close
	if err != nil {
		t.Fatal(err)
	}
	if r := s.work("--idle 4s", "cat; echo $RECORD_DELIVERY_COUNT"); r.out != "other1\n" {
		t.Errorf("%+v", r)
	}
	running.Close()
	if r := <-first; r.out != "slow" || r.errs != "" {
		t.Errorf("%+v", r)
	}
}
