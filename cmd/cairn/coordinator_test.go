package main

import (
	"testing"

	"cairn/cmd/cairn/cli"
)

// The first command about a group or a transaction makes the cluster create the coordinators' topic.
func TestTheFirstCommandWaitsForACoordinator(t *testing.T) {
	t.Parallel()
	serveNode(t).report([]step{
		{line: "group delete g", code: cli.ExitFailed, errs: "GROUP_ID_NOT_FOUND"},
		{line: "transaction describe x", code: cli.ExitFailed, errs: "does not exist"},
	})
}
