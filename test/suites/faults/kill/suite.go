package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/faults/rounds"
	"cairn/test/nodes/box"
	"cairn/test/nodes/boxes"
	"cairn/test/records"
	"cairn/test/znodes"
)

const (
	topic          = "kill"
	partitions     = 6
	readyTimeout   = 30 * time.Second
	sessionTimeout = 30 * time.Second
	checkTimeout   = 60 * time.Second
	settleTimeout  = 90 * time.Second
	stopTimeout    = 30 * time.Second
	aliveMin       = 20 * time.Millisecond   // between the check after a start and the kill
	aliveMax       = 1500 * time.Millisecond // likewise
	startKillMax   = 150 * time.Millisecond  // a kill while starting comes within this time
	startKillOdds  = 8                       // one start in so many is killed while it starts
	failuresMax    = 3                       // failed rounds after which the suite goes to its end
)

// Three producers live through all kills. The last one is new in every round.
var (
	longLived = records.Making{SizeMax: 4 << 10, Pace: 4 * time.Millisecond, Codec: kgo.NoCompression()}
	perRound  = records.Making{SizeMax: 4 << 10, Pace: 4 * time.Millisecond, Codec: kgo.SnappyCompression()}
)

// Suite is one whole run.
type Suite struct {
	node    *box.Node
	log     string // file with the node's output
	ledger  *records.Ledger
	journal *records.Journal
	admin   *records.Admin
	load    *records.Load
	session *znodes.Session
	random  *rand.Rand

	passed, failed int
}

// NewSuite prepares a run in an empty directory and starts nothing.
func NewSuite(binary, dir string, seed uint64) (*Suite, error) {
	log := filepath.Join(dir, "cairn.log")
	b, err := box.New(box.Config{Binary: binary, Data: filepath.Join(dir, "data"), Log: log})
	if err != nil {
		return nil, err
	}
	var places []records.Place
	for p := range int32(partitions) {
		places = append(places, records.Place{Topic: topic, Partition: p})
	}
	s := &Suite{node: b, log: log, ledger: records.NewLedger(places, 2*partitions*records.ProducersCount), random: rand.New(rand.NewPCG(seed, 0))}
	s.journal, err = records.OpenJournal(dir, s.ledger)
	return s, err
}

// Run does the rounds and the final checks. An error means that the run could not go on; what was
// lost is in failed.
func (s *Suite) Run(ctx context.Context, count int) error {
	defer s.node.Kill()
	defer s.journal.Close()
	defer s.close()
	if err := s.begin(ctx); err != nil {
		return err
	}
	for round := 1; round <= count && s.failed < failuresMax; round++ {
		if err := s.round(ctx, round); err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
	}
	return s.end(ctx)
}

// close ends the clients.
func (s *Suite) close() {
	if s.load != nil {
		s.load.Close()
	}
	if s.session != nil {
		s.session.Close()
	}
	if s.admin != nil {
		s.admin.Close()
	}
}

// begin starts the node for the first time and the clients.
func (s *Suite) begin(ctx context.Context) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	seeds := []string{s.node.Kafka}
	var err error
	if s.admin, err = records.NewAdmin(s.ledger, seeds, func(int) string { return s.node.Kafka }); err != nil {
		return err
	}
	if _, err := s.admin.Client.CreateTopic(ctx, partitions, 1, nil, topic); err != nil {
		return fmt.Errorf("create topic %s: %w", topic, err)
	}
	if s.session, err = znodes.StartSession(s.ledger, "/kill", sessionTimeout, s.node.ZooKeeper); err != nil {
		return err
	}
	if s.load, err = records.StartLoad(s.ledger, seeds, longLived, s.random.Uint64()); err != nil {
		return err
	}
	s.load.Gate.Open()
	// A new group waits for members before it begins (group.initial.rebalance.delay.ms): until then
	// it would not be tested.
	return retry(ctx, func() error {
		if _, commits := s.ledger.Totals(); commits == 0 {
			return errors.New("the groups have committed nothing")
		}
		return nil
	})
}

// start starts the node; one start in startKillOdds is killed on its way, more than once if chance
// wants it.
func (s *Suite) start(ctx context.Context) error {
	for s.session != nil && s.random.IntN(startKillOdds) == 0 {
		if err := s.node.Spawn(); err != nil {
			return err
		}
		boxes.Pause(ctx, boxes.Between(s.random, 0, startKillMax))
		s.node.Kill()
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return s.node.Start(ctx)
}

// round lets the clients work, kills the node at a random moment, starts it again and checks what
// is cheap to check.
func (s *Suite) round(ctx context.Context, round int) error {
	if err := s.load.Renew(records.ProducersCount-1, perRound, s.random.Uint64()); err != nil {
		return err
	}
	alive := boxes.Between(s.random, aliveMin, aliveMax)
	boxes.Pause(ctx, alive)
	if !s.node.Running() {
		s.ledger.Violation("the node ended by itself")
	}
	s.node.Kill()
	if ctx.Err() != nil {
		return errors.New("the suite's time is over, or it was interrupted")
	}
	if err := s.journal.Flush(); err != nil {
		return err
	}
	s.load.Hold()
	begin := time.Now()
	err := s.start(ctx)
	ready := time.Since(begin)
	if err == nil {
		err = s.checkOffsets(ctx)
	}
	s.load.Release()
	if err != nil {
		return err
	}
	s.checkZnodes(ctx)
	acks, commits := s.ledger.Totals()
	s.report("round %d: killed after %v, ready in %v; acknowledged so far: %d records, %d commits, %d znode operations",
		round, alive.Round(time.Millisecond), ready.Round(time.Millisecond), acks, commits, s.session.Znodes())
	return nil
}

// checkOffsets looks at the ends of the logs, and at the groups' offsets before a member can commit
// anything new.
func (s *Suite) checkOffsets(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return retry(ctx, func() error { // a node that has just started may not lead yet
		var committed [records.GroupsCount][]int64
		for group := range committed {
			var err error
			if committed[group], err = s.admin.Committed(ctx, group); err != nil {
				return fmt.Errorf("offsets of group %d: %w", group, err)
			}
		}
		known := s.ledger.Known()
		ends, err := s.admin.Ends(ctx)
		if err != nil {
			return fmt.Errorf("the ends of %s: %w", topic, err)
		}
		s.ledger.JudgeOffsets(known, committed, ends)
		return nil
	})
}

func (s *Suite) checkZnodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	s.session.Check(ctx, s.ledger)
}

// end lets the clients come to rest and compares everything. After a clean stop, new members read
// all of it again.
func (s *Suite) end(ctx context.Context) error {
	settling, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	if err := s.load.Rest(settling); err != nil {
		s.ledger.Violation("not every record was acknowledged %v after the last kill: %v", settleTimeout, err)
	}
	// The load must reach the commit journal, or the kills prove nothing about its replay.
	if log, err := os.ReadFile(s.log); err != nil || !bytes.Contains(log, []byte("replayed the commit journal")) {
		s.ledger.Violation("no start has replayed the commit journal: see %s", s.log)
	}
	s.checkAll(ctx, "after the last kill")

	s.load.Leave()
	if err := s.node.Stop(stopTimeout); err != nil {
		s.ledger.Violation("%v", err)
	}
	s.node.Kill()
	if err := s.start(ctx); err != nil {
		return err
	}
	if err := s.checkOffsets(ctx); err != nil {
		return err
	}
	if err := s.admin.Again(ctx); err != nil {
		return err
	}
	if err := s.load.Join(); err != nil {
		return err
	}
	s.checkAll(ctx, "after a clean stop and start")
	return nil
}

// checkAll waits until the groups are at the end, and looks up every single acknowledgement.
func (s *Suite) checkAll(ctx context.Context, when string) {
	ends, err := s.admin.Drain(ctx, settleTimeout)
	if err != nil {
		s.ledger.Violation("the groups do not come to the end: %v", err)
	}
	for place, where := range s.ledger.Places {
		log, err := records.ReadLog(1, filepath.Join(s.node.Data(), "topics", where.String()), false)
		if err != nil {
			s.ledger.Violation("%v: %v", where, err)
			continue
		}
		if ends != nil && log.End() != ends[place] {
			s.ledger.Violation("%v: the log ends at %d, the high watermark is %d", where, log.End(), ends[place])
		}
		s.ledger.Judge(place, log)
	}
	s.checkZnodes(ctx)
	acks, _ := s.ledger.Totals()
	s.report("%s: each of %d acknowledged records once, whole and in order; offsets; znodes", when, acks)
}

// report prints one case, and what went wrong.
func (s *Suite) report(format string, args ...any) {
	count, violations := s.ledger.Take()
	if count == 0 {
		s.passed++
	} else {
		s.failed++
	}
	fmt.Println(rounds.Mark(count), fmt.Sprintf(format, args...))
	rounds.Print(violations)
}

// retry calls do until it succeeds or ctx ends.
func retry(ctx context.Context, do func() error) error {
	for {
		err := do()
		if err == nil || ctx.Err() != nil {
			return err
		}
		boxes.Pause(ctx, 4*boxes.PollPause)
	}
}
