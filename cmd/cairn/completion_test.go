package main

import (
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli"
)

// offered returns what a shell offers for the last word of a line.
func offered(t *testing.T, line string) string {
	r := cairn("", strings.Split("__complete "+line, " ")...)
	if r.code != cli.ExitOK || strings.Count(r.errs, "\n") != 1 { // cobra's own line, which shells discard
		t.Fatalf("%+v", r)
	}
	names, _, _ := strings.Cut(r.out, ":")
	return strings.Join(strings.Fields(names), " ")
}

func TestCompletion(t *testing.T) {
	withoutContexts(t)
	s := serveNode(t)
	t.Setenv("CAIRN_DATA", s.data)
	for _, line := range []string{
		"topic create ovens presses", "group reset readers --topic ovens --to start", "group reset $(date) --topic ovens --to start",
		"connect create own --type node-log topic=ovens --paused", "transform create hot --from ovens --to alerts --jq . --paused",
		"model upload dense ../../engine/services/connectors/transform/onnx/testdata/dense.onnx",
		"context set plant --bootstrap " + s.address("bootstrap"), "user create anna",
	} {
		expect(t, "correct horse\n", line, cli.ExitOK, "")
	}
	for line, want := range map[string]string{
		"topic describe o": "ovens", "topic delete ovens p": "presses", "produce p": "presses", "topic consume p": "presses", "logs o": "ovens",
		"consume --context plant o": "ovens", "group reset g --topic o": "ovens", "transform create t --from o": "ovens", "topic describe __cons": "__consumer_offsets",
		"group describe ": "readers", "consume ovens -g ": "readers", "connect pause o": "own", "transform status ": "hot", "model delete ": "dense",
		"user delete ": "anna", "acl allow ": "anna", "context use ": "none plant", "context delete ": "plant", "topic list --context p": "plant",
	} {
		got := offered(t, line)
		for deadline := time.Now().Add(time.Minute); got == "" && time.Now().Before(deadline); { // a lookup times out on a slow machine
			got = offered(t, line)
		}
		if got != want {
			t.Errorf("%q offers %q, want %q", line, got, want)
		}
	}
	for _, line := range []string{
		"topic create ", "produce ovens ", "topic delete ovens o", "topic describe --context missing ",
		"topic describe --context plant --user anna ", // it would prompt for the password
	} {
		if got := offered(t, line); got != "" {
			t.Errorf("%q offers %q", line, got)
		}
	}
}
