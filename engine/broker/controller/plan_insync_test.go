package controller

import (
	"fmt"
	"slices"
	"testing"

	"cairn/engine/kafka/catalog"
)

// proposal returns broker 1's request for an ISR.
func (c *scene) proposal(isr ...int32) func() *Error {
	a := inSyncAlteration{req: AlterInSync{Broker: 1, BrokerEpoch: c.p.LeaderBrokerEpoch}, planned: map[int]catalog.PartitionState{}}
	change := InSyncChange{Topic: c.t.ID, PartitionEpoch: c.p.PartitionEpoch}
	for _, id := range isr {
		change.InSync = append(change.InSync, InSyncReplica{id, c.f.epochs[id].brokerEpoch})
	}
	return func() *Error { return a.alter(c.w, c.f, 0, &change) }
}

func proposing(isr ...int32) func(*scene) string {
	return func(c *scene) string { return c.outcome(c.proposal(isr...)()) }
}

func TestOnlyJoiningReplicasMustBeEligible(t *testing.T) {
	for _, obstacle := range []string{"down=3", "failed=3", "leaving=3", "full=3", "refilling=3", "unplaced=3 twodisks=3"} {
		checkScenes(t, proposing(1, 2, 3), map[string]string{
			"isr=1,2 " + obstacle: "INELIGIBLE_REPLICA",
			"isr=1,3 " + obstacle: "1@0 isr[1 2 3]",
		})
	}
	checkScenes(t, proposing(1, 2, 3), map[string]string{
		"":                               "unchanged",
		"down=1":                         "STALE_BROKER_EPOCH",
		"restarted=1":                    "STALE_BROKER_EPOCH",
		"deleting":                       "UNKNOWN_TOPIC_ID",
		"stateless":                      "UNKNOWN_TOPIC_OR_PARTITION",
		"leaderless":                     "INVALID_REQUEST",
		"isr=1,2 twodisks=3":             "1@0 isr[1 2 3]",
		"isr=1 refilling=3":              "1@0 isr[1 2]",
		"isr=1,3 incomplete=3 leaving=3": "INELIGIBLE_REPLICA",
	})
	checkScenes(t, proposing(1, 3), map[string]string{"isr=1,2 refilling=3": "1@0 isr[1] elr[2]"})
}

func TestOnlyJoiningTheISRVerifiesAReplica(t *testing.T) {
	checkScenes(t, proposing(1, 2), map[string]string{
		"isr=1 elr=2 restarted=2": "1@0 isr[1 2]",
		"restarted=2,3":           "1@0 isr[1 2] unverified[2]",
		"unproven":                "1@0 isr[1 2] unproven:7",
		"isr=1,2 elr=3":           "1@0 isr[1 2]",
	})
	checkScenes(t, proposing(1), map[string]string{
		"min.insync.replicas=3 isr=1,2 elr=3 restarted=2,3": "1@0 isr[1] elr[3 2] unverified[2 3]",
	})
}

func TestISRChangeKeepsACrashedMemberSuspect(t *testing.T) {
	checkScenes(t, func(c *scene) string {
		return fmt.Sprint(show(c.proposal(1, 2, 3)()), " ", c.w.now.Forgetful(c.t, c.planned(), 3))
	}, map[string]string{
		replicatedOnly + "isr=1,3 crashed=3": "ok true",
		replicatedOnly + "isr=1,2 crashed=3": "ok false",
	})
}

func TestISRChangeRecordsOnlyMissingDirectories(t *testing.T) {
	c := newScene("isr=1,2 unplaced=3")
	c.w.now.Broker(2).LogDirs[0].ID = directory("ee", 2)
	err := c.proposal(1, 2, 3)()
	if p := c.planned(); err != nil || p.Directory(2) != directory("dd", 2) || p.Directory(3) != directory("dd", 3) {
		t.Errorf("%s: %v", show(err), p.Directories)
	}
}

func TestRepeatedISRChangeRecognisesOnlyItsOwnWrite(t *testing.T) {
	for name, change := range map[string]func(*catalog.Partition){
		"own":       func(*catalog.Partition) {},
		"other ISR": func(p *catalog.Partition) { p.ISR = []int32{1, 3} },
		"other ELR": func(p *catalog.Partition) { p.ELR = []int32{3} },
		"later":     func(p *catalog.Partition) { p.PartitionEpoch++ },
	} {
		c := newScene("")
		request := c.proposal(1, 2)
		request()
		change(c.planned())
		if err := request(); (err == nil) != (name == "own") {
			t.Errorf("%s: %s", name, show(err))
		}
	}
}

func TestRefillingJoinerDoesNotBlockAnExchangeOfISRMembers(t *testing.T) {
	c, proposed := newScene("isr=1,2 refilling=4"), []InSyncReplica{{Broker: 1}, {Broker: 3}, {Broker: 4}}
	if got := withoutRefillingJoiners(c.w.now, c.p, proposed); !slices.Equal(got, proposed[:2]) {
		t.Error(got)
	}
}
