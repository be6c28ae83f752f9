package main

import (
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/group"
)

func TestDeleteIdleGroups(t *testing.T) {
	t.Parallel()
	s := serveNode(t)
	s.report([]step{
		{line: "topic create t"},
		{line: "group reset a --topic t --to end"},
		{line: "group reset b --topic t --to end"},
		{line: "group delete a --idle 1h", code: cli.ExitUsage, errs: "either group names or --idle"},
		{line: "group delete a --dry-run", code: cli.ExitUsage, errs: "requires --idle"},
		{line: "group delete --idle -1h", code: cli.ExitUsage, errs: "want 0s or more"},
		{line: "group delete", code: cli.ExitUsage},
		{line: "group delete --idle 24h", out: []string{"No group has been idle for that long. Nothing was deleted."}},
		{line: "group delete --idle 24h --json"},
		{line: "group delete --idle 0s --dry-run", out: []string{"GROUP a b Would delete 2 idle groups. Nothing was deleted (--dry-run)."}},
		{line: "group delete --idle 0s --json", out: []string{`"group":"a"`, `"group":"b"`}},
		{line: "group describe a", code: cli.ExitFailed},
		{line: "group reset c --topic t --to end"},
		{line: "group delete --idle 0s", out: []string{"GROUP c Deleted 1 idle group."}},
	})
}

func TestIdleSummaryCountsGroupsThatWereNotDeleted(t *testing.T) {
	if got, want := group.IdleSummary(3, 1, false), "Deleted 1 of 3 idle groups."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
