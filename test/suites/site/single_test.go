//go:build site

package site

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

const (
	// resumeTimeMax is the promised time from the fault of one node until the site serves again.
	resumeTimeMax = 30 * time.Second
	// frequentRetention makes the nodes apply retention and their disk budgets within a step.
	frequentRetention = "[kafka]\n\"log.retention.check.interval.ms\" = \"1000\"\n"
)

// leaderOf returns the index of the node that leads a topic's first partition.
func (s *site) leaderOf(topic string) (node int) {
	s.t.Helper()
	harness.Eventually(s.t, "the leader of "+topic, func() error {
		topics, err := kadm.NewClient(s.local).ListTopics(harness.Context(s.t), topic)
		node = int(topics[topic].Partitions[0].Leader) - 1
		return errors.Join(err, harness.Expect(node >= 0, "there is none"))
	})
	return node
}

// resumes checks that ZooKeeper and all feeds but those of the faulty node are served in time.
func (s *site) resumes(faulty int, since time.Time) {
	s.t.Helper()
	s.awaitZooKeeperWrite()
	s.advanceExcept(feedsOf(faulty))
	took := time.Since(since)
	s.t.Logf("       the site serves after %.1f s", took.Seconds())
	harness.Must(s.t, harness.Expect(took <= resumeTimeMax, "the limit is %v", resumeTimeMax))
}

// awaitBlame waits until doctor on a healthy node has a finding about the faulty node, with one of
// the codes. It calls sustain before each attempt.
func (s *site) awaitBlame(faulty int, sustain func(), codes ...string) {
	s.t.Helper()
	healthy, subject := s.Nodes[(faulty+1)%nodeCount], step{node: faulty}.subject()
	var code string
	harness.Eventually(s.t, "a finding about "+subject, func() error {
		sustain()
		var r report
		err := healthy.API("GET", "/doctor", nil, &r)
		problems := r.problems()
		for _, f := range problems {
			if strings.HasPrefix(f.Subject, subject) && slices.Contains(codes, f.Code) {
				code = f.Code
				s.t.Logf("       node %d shows %v", healthy.ID, f)
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("node %d shows %v, and none of %v", healthy.ID, problems, codes))
	})
	s.awaitNotification(subject, code, sustain)
}

// mayBlame allows findings about a node that stay after its fault has ended.
func (s *site) mayBlame(node int, codes ...string) {
	for _, code := range codes {
		s.risks = append(s.risks, ledger.Risk{Subject: step{node: node}.subject(), Code: code})
	}
}

// shiftClock gives the leader of a topic a wrong clock, until retention has deleted a record that
// is really due. All other records are younger than the default retention of seven days.
func (s *site) shiftClock(st step) {
	if !harness.CanShiftClock {
		s.t.Log("       skipped: this architecture cannot shift a process's clock")
		return
	}
	const day = 24 * time.Hour
	shift, before := []time.Duration{30 * day, 3650 * day, -30 * day}[st.random.IntN(3)], s.audited
	faulty := s.leaderOf([]string{"raw", "bulk", "fast"}[st.random.IntN(3)])
	s.t.Logf("       the clock of node %d shifts by %d days", faulty+1, shift/day)
	s.retry("topic", "create", "brief", "--replicas", "3", "--config", "retention.ms=5000")
	s.underLoad(func() {
		s.Nodes[faulty].ShiftClock(shift)
		s.resumes(faulty, time.Now())
		s.awaitBlame(faulty, func() {}, "clock-differs")
		s.awaitExpiry("brief")
		s.keepsServing()
		s.awaitRecords(before)
		s.Nodes[faulty].ShiftClock(0)
	})
}

// awaitExpiry writes a record, and waits until retention has deleted it.
func (s *site) awaitExpiry(topic string) {
	s.t.Helper()
	send := s.newProducer(topic).numbers(0)
	harness.Eventually(s.t, "a record in "+topic, func() error {
		_, err := send(harness.Context(s.t), 0)
		return err
	})
	harness.Eventually(s.t, "retention", func() error {
		left, err := s.read(s.local, "", topic)
		return errors.Join(err, harness.Expect(len(left[topic]) == 0, "%s still has %v", topic, left[topic]))
	})
}

// restoreOlderDisk cuts the power of the site. One node returns first, without its latest writes.
func (s *site) restoreOlderDisk(st step) {
	faulty := s.Nodes[st.node]
	restore := faulty.CopyData()
	s.disturb(step{}, func() {}) // a slow copy pauses the node until others take over its tasks
	before := s.audited
	s.disturb(step{}, func() {
		s.feeds["fast"].stop() // these two do not promise to survive a power cut
		s.feeds["logs"].stop()
		s.syncDisks()
		s.CutPower()
		restore()
		harness.Must(s.t, faulty.Spawn())
		harness.Eventually(s.t, "the start of the faulty node", func() error {
			_, err := faulty.Get("/healthz")
			return err
		})
		began := time.Now()
		s.Start(slices.Delete(slices.Clone(s.Nodes), st.node, st.node+1)...)
		s.resumes(st.node, began)
		codes := []string{"disk-lost-writes", "replicas-returned-behind", "raft-log-rolled-back"}
		s.awaitBlame(st.node, func() {}, codes...)
		s.mayBlame(st.node, codes...)
		s.awaitRecords(before)
	})
}

// fillOneDisk lets another program take all space of the node that leads the topic bulk, which
// allows trimming. The other nodes must keep all of that topic.
func (s *site) fillOneDisk(st step) {
	s.burst("bulk", 12+st.random.IntN(8), s.newProducer("bulk").numbers(256<<10))
	s.underLoad(func() {})
	before, faulty := s.audited, s.leaderOf("bulk")
	disk := s.Nodes[faulty].Disk
	s.t.Logf("       the disk of node %d fills up", faulty+1)
	s.disturb(step{}, func() {
		for _, topic := range feedsOf(faulty) {
			s.feeds[topic].stop()
		}
		disk.Fill()
		s.resumes(faulty, time.Now())
		s.awaitBlame(faulty, disk.Fill, "log-directory-full", "replica-trimmed")
		s.mayBlame(faulty, "replica-trimmed")
		s.risks = append(s.risks, ledger.Risk{Subject: "cluster", Code: "mqtt-limit"}) // the meters retry refused messages
		s.keepsServing(feedsOf(faulty)...)
		s.awaitRecords(before)
		disk.Free()
	})
	s.awaitRecords(before) // also once the node may lead again
}
