package main

import (
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// An offset that a partition does not have would send the group's consumers to where
// auto.offset.reset says, and its lag would seem to be 0.
func TestGroupResetKeepsWithinThePartition(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	for _, line := range []string{"topic create t", "produce t", "topic trim t --partition 0 --before 1"} {
		if r := s.do("a\nb\nc\n", line); r.code != cli.ExitOK {
			t.Fatalf("%+v", r)
		}
	}
	for offset, want := range map[string]string{"0": "1", "2": "2", "99": "3"} {
		r := s.do("", "group reset g --topic t --offset "+offset)
		if words := strings.Fields(r.out); r.code != cli.ExitOK || words[len(words)-1] != want {
			t.Errorf("%+v, want %s", r, want)
		}
	}
	if r := s.do("", "group reset g --topic t --offset -5"); r.code != cli.ExitUsage || !strings.Contains(r.errs, "--offset -5, want 0 or more") {
		t.Errorf("%+v", r)
	}
	if r := s.do("", "group describe G"); r.code != cli.ExitFailed || !strings.Contains(r.errs, "`cairn group list`") {
		t.Errorf("%+v", r)
	}
}
