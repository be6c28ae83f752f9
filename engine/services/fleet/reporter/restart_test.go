package reporter

import (
	"errors"
	"slices"
	"testing"

	"cairn/engine/api"
)

func TestRestartHidesNoOtherProblem(t *testing.T) {
	all := []api.FleetProblem{
		{Code: "node-unreachable", Subject: "node/1"},
		{Code: "node-unreachable", Subject: "node/11"},
		{Code: "partitions-leaderless", Subject: "cluster"},
		{Code: "partitions-lost", Subject: "cluster"},
	}
	for demoted, restarting := range map[int][]int32{0: nil, 1: {1}, 3: {1, 11}} {
		r := api.FleetReport{Problems: all}
		if demoteRestarts(&r, restarting); !slices.Equal(r.Problems, all[demoted:]) || len(r.Notes) != min(demoted, 2) {
			t.Errorf("while %v restart, the problems are %v, and the notes %v", restarting, r.Problems, r.Notes)
		}
	}
}

func TestFailedQueryIsAProblemExceptInARestart(t *testing.T) {
	var r api.FleetReport
	addNode(&r, unknownHealth(2, errors.New("timeout")))
	addNode(&r, unknownHealth(3, errors.New("refused")))
	if demoteRestarts(&r, []int32{3}); len(r.Problems) != 1 || r.Problems[0].Subject != "node/2" || len(r.Notes) != 1 {
		t.Errorf("the problems are %v, and the notes %v", r.Problems, r.Notes)
	}
}
