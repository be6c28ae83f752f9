package main

import "testing"

func TestDeleteIdleGroups(t *testing.T) {
	t.Parallel()
	s := serveBox(t)
	s.tell([]step{
		{line: "topic create t"},
		{line: "group reset a --topic t --to end"},
		{line: "group reset b --topic t --to end"},
		{line: "group delete a --idle 1h", code: exitUsage, errs: "either group names or --idle"},
		{line: "group delete a --dry-run", code: exitUsage, errs: "needs --idle"},
		{line: "group delete --idle -1h", code: exitUsage, errs: "want 0s or more"},
		{line: "group delete", code: exitUsage},
		{line: "group delete --idle 24h"},
		{line: "group delete --idle 0s --dry-run", out: []string{"GROUP a b"}},
		{line: "group delete --idle 0s --json", out: []string{`"group":"a"`, `"group":"b"`}},
		{line: "group describe a", code: exitFailed},
	})
}
