package main

import "testing"

// The first command about a group or a transaction makes the cluster create the coordinators' topic.
func TestTheFirstCommandWaitsForACoordinator(t *testing.T) {
	t.Parallel()
	serveBox(t).tell([]step{
		{line: "group delete g", code: exitFailed, errs: "GROUP_ID_NOT_FOUND"},
		{line: "transaction describe x", code: exitFailed, errs: "does not exist"},
	})
}
