package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/clients"
	"cairn/test/records"
)

// factsMin is fewer than a whole site has: a suite that compares nothing must not pass.
const factsMin = znodesCount

// dataCases are the sites whose data a new build must open.
var dataCases = []struct {
	name  string
	nodes int
	make  func(dir string, count int) (site, error)
	since string // the first release that has what the site needs; empty: every one
}{
	{"one node", 1, newNodes, ""},
	{"one node with two log directories", 1, newNodeOfDirectories, ""},
	{"one node with users and ACLs", 1, newSecuredNode, secondRelease},
	{"three nodes", 3, newNodes, ""},
	{"two nodes and a witness", 3, newWitnessed, fifthRelease},
	{"one server of a zoo.cfg", 1, newEnsemble, ""},
	{"three servers of a zoo.cfg", 3, newEnsemble, ""},
}

// checkData has the released build write, kills it, and opens the data with the new build.
func (s *suite) checkData(ctx context.Context) error {
	for i, c := range dataCases {
		if !s.atLeast(c.since) {
			continue
		}
		began := time.Now()
		at, err := c.make(filepath.Join(s.dir, fmt.Sprintf("data-%d", i)), c.nodes)
		if err != nil {
			return err
		}
		faults, err := s.open(ctx, at)
		at.Kill()
		if err != nil {
			faults = append(faults, err.Error())
		}
		s.outcome(fmt.Sprintf("the data of %s, killed, is whole in the new build", c.name), began, faults)
	}
	return nil
}

// open returns what of a site's data is not there in the new build. Some clients go on from the
// one build to the other: a session, an idempotent producer and an open transaction.
func (s *suite) open(ctx context.Context, at site) (lost []string, err error) {
	if err := at.Start(ctx, s.old); err != nil {
		return nil, err
	}
	session, err := connect(at.ZooKeeper())
	if err != nil {
		return nil, err
	}
	defer session.Close()
	if err := writeZooKeeper(session); err != nil {
		return nil, err
	}
	id := session.SessionID()
	var living *producer
	if seeds := at.Kafka(); seeds != nil {
		if err := writeKafka(ctx, seeds); err != nil {
			return nil, err
		}
		if living, err = startProducer(ctx, seeds); err != nil {
			return nil, err
		}
		defer living.close()
	}
	var open *kgo.Client
	if s.hasTransactions(at) {
		if open, err = writeTransactions(ctx, at.Kafka()); err != nil {
			return nil, err
		}
		defer open.Close()
	}
	if secured, ok := at.(securedNode); ok {
		if err := secured.writeAccess(ctx); err != nil {
			return nil, err
		}
	}
	before, err := s.readAll(ctx, at, session)
	if err != nil {
		return nil, fmt.Errorf("read from the released build: %w", err)
	}
	if len(before) < factsMin {
		return nil, fmt.Errorf("the released build tells %d facts alone", len(before))
	}
	// The second start of the new build opens what the first has made of the data.
	for start, sequence := range []int{7, 8} {
		at.Kill()
		if err := at.Start(ctx, s.new); err != nil {
			return lost, fmt.Errorf("start %d of the new build: %w", start+1, err)
		}
		after, err := s.readAll(ctx, at, session)
		if err != nil {
			return lost, fmt.Errorf("read after start %d of the new build: %w", start+1, err)
		}
		for _, one := range before.Lost(after) {
			lost = append(lost, fmt.Sprintf("start %d: %s", start+1, one))
		}
		if session.SessionID() != id {
			lost = append(lost, fmt.Sprintf("start %d: session %#x has expired", start+1, id))
		}
		if err := errors.Join(nextSequence(session, sequence), living.produce(ctx)); err != nil {
			lost = append(lost, fmt.Sprintf("start %d: %v", start+1, err))
		}
		delete(before, "znode "+sequenceRoot) // it has a new child
		delete(before, "end of "+livingTopic+"-0")
	}
	if open != nil {
		err = commitOpen(ctx, at.Kafka(), open)
	}
	return lost, err
}

func (s *suite) hasTransactions(at site) bool { return at.Kafka() != nil && s.atLeast(secondRelease) }

// readAll asks Kafka's clients and ZooKeeper's. A node that serves may not lead yet: until the time
// is up, an error is asked again.
func (s *suite) readAll(ctx context.Context, at site, session *zk.Conn) (Facts, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	f := Facts{}
	return f, clients.Until(ctx, func() error {
		tree, err := readZooKeeper(session)
		if err != nil {
			return err
		}
		maps.Copy(f, tree)
		if at.Kafka() == nil {
			return nil
		}
		if s.hasTransactions(at) { // first: it waits until the markers are written
			if err := readTransactions(ctx, at.Kafka(), f); err != nil {
				return err
			}
		}
		if secured, ok := at.(securedNode); ok {
			if err := secured.readAccess(ctx, f); err != nil {
				return err
			}
		}
		kafka, err := readKafka(ctx, at.Kafka())
		maps.Copy(f, kafka)
		return err
	})
}

// producer is one idempotent producer that lives through a change of builds. Its records must
// follow each other.
type producer struct {
	client *kgo.Client
	seeds  []string
	made   int64
}

const livingTopic = "living"

func startProducer(ctx context.Context, seeds []string) (*producer, error) {
	err := withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		return createTopic(ctx, admin, livingTopic, 1, nil)
	})
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(records.ClientOptions(seeds, kgo.RequiredAcks(kgo.AllISRAcks()))...)
	if err != nil {
		return nil, err
	}
	p := &producer{client: client, seeds: seeds}
	return p, p.produce(ctx)
}

// produce sends some records, each of which must get the next offset.
func (p *producer) produce(ctx context.Context) error {
	if p == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	for range 10 {
		made, err := p.client.ProduceSync(ctx, &kgo.Record{Topic: livingTopic, Value: fmt.Append(nil, p.made)}).First()
		if err != nil {
			return fmt.Errorf("a producer that has lived through the change: %w", err)
		}
		if made.Offset != p.made {
			return fmt.Errorf("a producer that has lived through the change was given offset %d, want %d", made.Offset, p.made)
		}
		p.made++
	}
	return nil
}

func (p *producer) close() { p.client.Close() }
