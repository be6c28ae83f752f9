package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
)

// scene is one moment of the partition t-0, for the tests of single planning rules.
type scene struct {
	w *work
	f *facts
	t *catalog.Topic
	p *catalog.Partition
}

// newScene starts with the replicas 1, 2 and 3 in sync, with logs that end at offset 100, and with
// broker 1 as the leader in epoch 0. Broker 4 has no replica. Each word of the description changes
// that. It is a topic setting, or has the form FACT or FACT=BROKERS.
func newScene(description string) *scene {
	r, words, creation := started(0), strings.Fields(description), []string{"create", "t", "assign=1,2,3"}
	for id := range 5 {
		r.run([]string{"register", fmt.Sprint(id), "events"})
	}
	for len(words) > 0 && strings.Contains(words[0], ".") {
		creation, words = append(creation, words[0]), words[1:]
	}
	r.run(creation)
	s := r.catalog.Current()
	s.Zxid += 10
	s.ControllerEpoch++
	c := &scene{w: &work{now: s}, t: s.Topic("t"), p: s.Topic("t").Partition(0)}
	c.f = &facts{epochs: epochs{}, leaving: leaving{}, flushing: flushing{}, now: time.Hour, removed: func(int32) bool { return false }}
	for b := range s.Brokers() {
		ends := logEnds{zxid: s.Zxid, ends: map[replicaKey]logEnd{c.key(): {offset: 100}}}
		c.f.epochs[b.ID] = &brokerEpochs{brokerEpoch: b.Epoch, known: true, logEnds: ends}
	}
	for _, word := range words {
		fact, value, _ := strings.Cut(word, "=")
		c.set(fact, value)
	}
	c.w = &work{now: c.w.now}
	return c
}

func (c *scene) key() replicaKey { return replicaKey{c.t.ID, 0} }

func (c *scene) set(fact, value string) {
	brokers := numbers(value)
	switch fact {
	case "isr":
		c.p.ISR = brokers
	case "elr":
		c.p.ELR = brokers
	case "adding":
		c.p.Adding = brokers
	case "removing":
		c.p.Removing = brokers
	case "unverified":
		c.p.Unverified = brokers
	case "leaderless":
		c.p.Leader = catalog.NoLeader
	case "stateless":
		c.p.HasState, c.p.ISR = false, nil
	case "unwritten":
		c.p.StateZxid = 0
	case "unflushed":
		c.p.Unflushed = true
	case "flushed":
		c.f.flushing["t"] = 0
	case "unproven":
		c.p.Unproven = catalog.Unproven{Epoch: 1, Offset: 7}
	case "deleting":
		c.t.Deleting = true
	case "waited":
		d, _ := time.ParseDuration(value)
		c.f.comparing.began(c.p, c.f.now-d)
	default:
		for _, id := range brokers {
			c.setBroker(fact, c.w.now.Broker(id), c.f.epochs[id])
		}
	}
}

func (c *scene) setBroker(fact string, b *catalog.Broker, reported *brokerEpochs) {
	switch zxid := c.w.now.Zxid; fact {
	case "down":
		c.w.do(remove(catalog.BrokerPath(b.ID)))
	case "restarted", "crashed":
		b.Epoch, reported.brokerEpoch, b.CleanStop = zxid, zxid, fact == "restarted"
	case "leaving":
		c.f.leaving[b.ID] = b.Epoch
	case "failed":
		b.LogDirs[0].Failed = true
	case "starved":
		b.LogDirs[0].Failed, b.Shortage = true, "descriptors"
	case "full":
		b.LogDirs[0].Full = true
	case "incomplete":
		b.LogDirs[0].Incomplete = true
	case "twodisks":
		b.LogDirs = append(b.LogDirs, catalog.LogDir{ID: directory("ee", int(b.ID))})
	case "nodisks":
		b.LogDirs = nil
	case "unplaced":
		c.p.Directories[b.ID-1] = catalog.ZeroUUID
	case "trimmed", "refilling":
		trims := catalog.Trims{Replicas: map[catalog.PartitionID]catalog.Trimmed{c.p.ID(): {To: 50, Refill: fact == "refilling"}}}
		c.w.do(create(catalog.BrokerTrimsPath(b.ID), catalog.EncodeTrims(&trims)))
	case "short":
		reported.ends[c.key()] = logEnd{offset: 99}
	case "stale": // the response was requested just before the restarts
		reported.zxid = zxid - 1
	case "silent":
		reported.silent = true
	case "unasked":
		reported.known = false
	case "ahead": // of the metadata
		reported.above = map[replicaKey]int32{c.key(): 5}
	case "level":
		reported.above = map[replicaKey]int32{c.key(): 0}
	default:
		panic("unknown fact " + fact)
	}
}

// describe prints a state that is about to be written, beginning with LEADER@EPOCH.
func (c *scene) describe(state catalog.PartitionState) string {
	text := fmt.Sprintf("%d@%d isr%v", state.Leader, state.LeaderEpoch, state.ISR)
	for _, part := range []struct {
		applies bool
		text    string
	}{
		{len(state.ELR) > 0, fmt.Sprint("elr", state.ELR)},
		{len(state.Unverified) > 0, fmt.Sprint("unverified", state.Unverified)},
		{state.Unproven.Epoch > 0 && !state.Unproven.Compared, fmt.Sprint("unproven:", state.Unproven.Offset)},
		{state.Unproven.Compared, fmt.Sprint("compared:", state.Unproven.Offset)},
		{state.Unflushed, "unflushed"},
		{state.ControllerEpoch != c.w.now.ControllerEpoch, "by another controller"},
	} {
		if part.applies {
			text += " " + part.text
		}
	}
	return text
}

// planned returns the partition as the planned operations leave it.
func (c *scene) planned() *catalog.Partition { return c.w.now.Topic("t").Partition(0) }

// outcome describes a request's error, or else the state that it has planned.
func (c *scene) outcome(err *Error) string {
	switch {
	case len(c.w.ops) > 0:
		return c.describe(c.planned().State())
	case err != nil:
		return err.Kind.Message
	}
	return "unchanged"
}

// checkScenes compares a rule's result in each described scene with the wanted one.
func checkScenes(t *testing.T, rule func(*scene) string, wants map[string]string) {
	t.Helper()
	for description, want := range wants {
		if got := rule(newScene(description)); got != want {
			t.Errorf("%q: got %q, want %q", description, got, want)
		}
	}
}
