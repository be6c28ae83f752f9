package controller

import "testing"

func TestReassignmentRemovesNoReplicaThatIsStillNeeded(t *testing.T) {
	checkScenes(t, func(c *scene) string {
		c.p.Removing, c.p.Adding = []int32{1}, []int32{3}
		if _, state, ok := completed(c.w.now, c.f, c.t, 0, c.p); ok {
			return c.describe(state)
		}
		return "waits"
	}, map[string]string{
		"":                               "2@1 isr[2 3]",
		"isr=1,2":                        "waits",
		"isr=1,3":                        "waits",
		"leaderless isr=3":               "3@1 isr[3]",
		"leaderless isr=3 elr=1":         "waits",
		"down=3":                         "waits",
		"unasked=2,3":                    "waits",
		"restarted=2":                    "waits",
		"trimmed=2":                      "3@1 isr[2 3]",
		"trimmed=2,3":                    "waits",
		"trimmed=2,3 down=1":             "2@1 isr[2 3]",
		"trimmed=2,3 leaderless isr=2,3": "2@1 isr[2 3]",
	})
}

func TestCancellationKeepsACompleteReplica(t *testing.T) {
	checkScenes(t, func(c *scene) string {
		_, state, err := cancelled(c.w.now, c.f, c.t, 0, c.p)
		if state == nil {
			return c.outcome(err)
		}
		return c.describe(*state)
	}, map[string]string{
		"":                                "NO_REASSIGNMENT_IN_PROGRESS",
		"adding=3":                        "1@1 isr[1 2]",
		"adding=3 stateless":              "unchanged",
		"adding=1,2,3 stateless":          "INVALID_REPLICA_ASSIGNMENT",
		"adding=3 restarted=2":            "LEADER_NOT_AVAILABLE",
		"adding=3 isr=1,2 restarted=2":    "1@1 isr[1 2]",
		"adding=3 incomplete=1,2,3":       "1@1 isr[1 2]",
		"adding=1 isr=1":                  "INVALID_REPLICA_ASSIGNMENT",
		"adding=1 isr=1 elr=3":            "3@1 isr[3]",
		uncleanAllowed + "adding=1 isr=1": "2@1 isr[2]",
	})
}

func TestChangeOfReplicasBumpsTheEpochOnlyIfTheLeaderChanges(t *testing.T) {
	checkScenes(t, func(c *scene) string { return c.describe(electFor(c.w.now, c.f, c.t, 0, c.p)) }, map[string]string{
		"unasked=1,2,3":            "1@0 isr[1 2 3]",
		"unasked=1,2,3 leaderless": "-1@0 isr[1 2 3]",
		"unasked=2,3 down=1":       "-1@1 isr[2 3]",
		"down=1,2,3":               "-1@1 isr[] elr[1 2 3]",
	})
}
