// Package clients is what clients of a cluster notice while its nodes are replaced: producers and
// consumer groups of Kafka, and a session of ZooKeeper with its writers. Nothing that was
// acknowledged may be missing, and every replica must have the same bytes in the end.
//
// The clients have goroutines of their own until Close. Nothing here starts a node, or stops one.
package clients

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cairn/test/records"
	"cairn/test/znodes"
)

const (
	topics         = 4
	partitions     = 3
	keys           = 2 * topics * partitions * records.ProducersCount
	wholeMax       = 60 * time.Second
	restMax        = 60 * time.Second
	equalMax       = 15 * time.Second
	sessionTimeout = 10 * time.Second // some seconds more than a node needs to stop
	pollPace       = 50 * time.Millisecond
)

// Clients are at work, and note what they see.
type Clients struct {
	Session *znodes.Session
	ledger  *records.Ledger

	// Of Kafka; nil where ZooKeeper alone is served.
	Admin   *records.Admin
	records *records.Load
}

// Faults are what must not have been.
func (l *Clients) Faults() []string {
	_, violations := l.ledger.Take()
	return violations
}

// Start begins. Where kafka is empty, ZooKeeper alone is served.
func Start(ctx context.Context, kafka, zookeeper []string) (l *Clients, err error) {
	l = &Clients{}
	defer func() {
		if err != nil {
			l.Close()
		}
	}()
	var places []records.Place
	for t := range topics {
		for p := range int32(partitions) {
			places = append(places, records.Place{Topic: fmt.Sprintf("load-%d", t), Partition: p})
		}
	}
	l.ledger = records.NewLedger(places, keys)
	if l.Session, err = znodes.StartSession(l.ledger, "/load", sessionTimeout, zookeeper...); err != nil || kafka == nil {
		return l, err
	}
	if l.Admin, err = records.NewAdmin(l.ledger, kafka, func(nodeID int) string { return kafka[nodeID-1] }); err != nil {
		return l, err
	}
	for _, topic := range l.ledger.Topics() {
		if _, err = l.Admin.Client.CreateTopic(ctx, partitions, -1, nil, topic); err != nil {
			return l, fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	if err = l.Whole(ctx); err != nil {
		return l, err
	}
	if l.records, err = records.StartLoad(l.ledger, kafka, records.Steady, 1); err != nil {
		return l, err
	}
	l.records.Gate.Open()
	return l, Until(ctx, func() error { // a new group waits for members before it begins
		if _, commits := l.ledger.Totals(); commits == 0 {
			return errors.New("no group has committed anything")
		}
		return nil
	})
}

// Whole waits until every replica is in sync.
func (l *Clients) Whole(ctx context.Context) error {
	if l.Admin == nil {
		return nil
	}
	_, err := l.Admin.Whole(ctx, wholeMax)
	return err
}

// Judge lets the clients come to rest, and compares what is there with what was acknowledged. data
// are the nodes' data directories.
func (l *Clients) Judge(ctx context.Context, data []string) error {
	resting, cancel := context.WithTimeout(ctx, restMax)
	defer cancel()
	l.Session.Check(resting, l.ledger)
	if l.Session.Znodes() == 0 {
		return errors.New("no znode was written")
	}
	if l.Admin == nil {
		return nil
	}
	if err := l.records.Rest(resting); err != nil {
		return fmt.Errorf("%v after the upgrade: %w", restMax, err)
	}
	ends, err := l.Admin.Drain(ctx, restMax)
	if err != nil {
		return fmt.Errorf("a group does not come to the end: %w", err)
	}
	if acked, _ := l.ledger.Totals(); acked == 0 {
		return errors.New("no record was acknowledged")
	}
	equal, cancel := context.WithTimeout(ctx, equalMax)
	defer cancel()
	for place := range l.ledger.Places {
		var log *records.Log
		err := Until(equal, func() (err error) {
			log, err = l.replicas(data, place, ends[place])
			return err
		})
		if err != nil {
			return err
		}
		l.ledger.Judge(place, log)
	}
	return nil
}

// replicas reads a partition's log of every node. All must have the same bytes, up to the high
// watermark.
func (l *Clients) replicas(data []string, place int, end int64) (*records.Log, error) {
	where := l.ledger.Places[place]
	var first *records.Log
	for i, dir := range data {
		log, err := records.ReadLog(i+1, filepath.Join(dir, "topics", where.String()), false)
		if err != nil {
			return nil, err
		}
		if log.End() != end {
			return nil, fmt.Errorf("%v ends at %d on node %d, the high watermark is %d", where, log.End(), i+1, end)
		}
		if first == nil {
			first = log
		} else if what := records.Differ(first, log); what != "" {
			return nil, fmt.Errorf("%v: %s", where, what)
		}
	}
	return first, nil
}

// Close ends the clients.
func (l *Clients) Close() {
	if l.records != nil {
		l.records.Close()
	}
	if l.Admin != nil {
		l.Admin.Close()
	}
	if l.Session != nil {
		l.Session.Close()
	}
}

// Until polls until do has no error. When ctx ends it returns the last one before: what an ended
// context says is of no use.
func Until(ctx context.Context, do func() error) error {
	var last error
	for {
		err := do()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return last
		case <-time.After(pollPace):
		}
	}
}
