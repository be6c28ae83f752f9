package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"cairn/test/clients"
	"cairn/test/image/machine"
	"cairn/test/records"
	"cairn/test/znodes"
)

const (
	loadTopic = "load"
	// manyPartitions makes each commit of the journal cover several partitions. fewPartitions is for
	// a rollout, in which three emulated machines also install updates.
	manyPartitions = 64
	fewPartitions  = 6
	// updatePace is the pause between the writes of a client that leaves a machine enough CPU time
	// to install an update.
	updatePace = 500 * time.Millisecond
	// valueBytesMax keeps records small enough for the commit journal, like a sensor's readings.
	valueBytesMax = 100
	// sessionTimeout is longer than machines are off: a session that expires would end the writers.
	sessionTimeout = 4 * time.Minute
	checkMax       = time.Minute
	restMax        = 2 * time.Minute
)

// load is clients at work on machines whose power fails: producers with acks=all, consumer groups and
// writers of znodes. They know what was acknowledged.
type load struct {
	ledger  *records.Ledger
	admin   *records.Admin
	records *records.Load
	session *znodes.Session
	count   int // of machines
}

func startLoad(ctx context.Context, machines []*machine.Machine, partitions int, pace time.Duration) (l *load, err error) {
	var kafka, zookeeper []string
	for _, m := range machines {
		kafka, zookeeper = append(kafka, m.Address+":9092"), append(zookeeper, m.Address+":2181")
	}
	var places []records.Place
	for p := range int32(partitions) {
		places = append(places, records.Place{Topic: loadTopic, Partition: p})
	}
	l = &load{ledger: records.NewLedger(places, 2*partitions*records.ProducersCount), count: len(machines)}
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	if l.admin, err = records.NewAdmin(l.ledger, kafka, func(number int) string { return kafka[number-1] }); err != nil {
		return l, err
	}
	if _, err = l.admin.Client.CreateTopic(ctx, int32(partitions), int16(len(machines)), nil, loadTopic); err != nil {
		return l, fmt.Errorf("create topic %s: %w", loadTopic, err)
	}
	if l.session, err = znodes.StartSession(l.ledger, "/load", sessionTimeout, zookeeper...); err != nil {
		return l, err
	}
	making := records.Steady
	making.SizeMax = valueBytesMax
	making.Pace = pace
	if l.records, err = records.StartLoad(l.ledger, kafka, making, 1); err != nil {
		return l, err
	}
	l.records.Gate.Open()
	return l, clients.Until(ctx, func() error { // a new group waits for members before it begins
		if _, commits := l.ledger.Totals(); commits == 0 {
			return errors.New("no group has committed anything")
		}
		return nil
	})
}

// check compares offsets after a power cut with what was acknowledged. No member of a group has committed
// anything since the cut. The writers of znodes find out by themselves what became of their requests.
func (l *load) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkMax)
	defer cancel()
	if err := clients.Until(ctx, func() error {
		var committed [records.GroupsCount][]int64
		for group := range committed {
			var err error
			if committed[group], err = l.admin.Committed(ctx, group); err != nil {
				return fmt.Errorf("offsets of group %d: %w", group, err)
			}
		}
		known := l.ledger.Known()
		ends, err := l.admin.Ends(ctx)
		if err != nil {
			return fmt.Errorf("the ends of %s: %w", loadTopic, err)
		}
		l.ledger.JudgeOffsets(known, committed, ends)
		return nil
	}); err != nil {
		return err
	}
	return l.faults()
}

// acknowledged counts the acknowledged records.
func (l *load) acknowledged() int {
	records, _ := l.ledger.Totals()
	return records
}

func (l *load) faults() error {
	count, all := l.ledger.Take()
	if count == 0 {
		return nil
	}
	return fmt.Errorf("%d faults, the first: %s", count, all[0])
}

// rest has the clients end what they have begun, and looks at the znodes for the last time.
func (l *load) rest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, restMax)
	defer cancel()
	if err := l.records.Rest(ctx); err != nil {
		return err
	}
	if _, err := l.admin.Drain(ctx, restMax); err != nil {
		return fmt.Errorf("a group does not come to the end: %w", err)
	}
	if l.count > 1 {
		if _, err := l.admin.Whole(ctx, restMax); err != nil {
			return fmt.Errorf("replicas are not in sync: %w", err)
		}
	}
	l.session.Pause()
	l.session.Check(ctx, l.ledger)
	return l.faults()
}

// judge looks up every acknowledged record in the files of the nodes, which are off.
func (l *load) judge(data []string) error {
	for place, where := range l.ledger.Places {
		var first *records.Log
		for i, dir := range data {
			log, err := records.ReadLog(i+1, filepath.Join(dir, "topics", where.String()), false)
			if err != nil {
				return err
			}
			if first == nil {
				first = log
			} else if what := records.Differ(first, log); what != "" {
				return fmt.Errorf("%v: %s", where, what)
			}
		}
		l.ledger.Judge(place, first)
	}
	return l.faults()
}

// close ends the clients.
func (l *load) close() {
	if l.records != nil {
		l.records.Close()
	}
	if l.session != nil {
		l.session.Close()
	}
	if l.admin != nil {
		l.admin.Close()
	}
}
