package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/clients"
)

const (
	sensorsTopic      = "sensors"
	sensorsPartitions = 24
)

// journalCases are the sites that are downgraded after a crash.
var journalCases = []struct {
	name  string
	nodes int
	make  func(dir string, count int) (site, error)
	dirs  []string // each node's log directories, relative to its data directory
}{
	{"one node", 1, newNodes, []string{"topics"}},
	{"one node with two log directories", 1, newNodeOfDirectories, []string{"../first", "../second"}},
	{"three nodes", 3, newNodes, []string{"topics"}},
}

// checkJournal crashes the new build while its commit journal holds records, and then downgrades.
func (s *suite) checkJournal(ctx context.Context) error {
	for i, c := range journalCases {
		began, dir := time.Now(), filepath.Join(s.dir, fmt.Sprintf("journal-%d", i))
		at, err := c.make(dir, c.nodes)
		if err != nil {
			return err
		}
		d := &downgrade{suite: s, nodes: at.(nodes), home: dir}
		for _, one := range d.nodes {
			for _, name := range c.dirs {
				d.dirs = append(d.dirs, filepath.Join(one.Data(), name))
			}
		}
		var faults []string
		if err := d.run(ctx); err != nil {
			faults = strings.Split(err.Error(), "\n")
		}
		at.Kill()
		s.outcome(c.name+": the release replays a live journal, and has all records", began, faults)
	}
	return nil
}

// downgrade is one case of checkJournal.
type downgrade struct {
	*suite
	nodes nodes
	home  string   // holds the site's files
	dirs  []string // the log directories of all nodes
	facts Facts    // what clients were told last
}

func (d *downgrade) run(ctx context.Context) error {
	steps := []struct {
		what string
		do   []func(context.Context) error
	}{
		{"write with the release", []func(context.Context) error{d.startWith(d.old), d.write, d.kill}},
		{"downgrade after a crash", []func(context.Context) error{d.startWith(d.new), d.crash, d.startWith(d.old)}},
	}
	for _, step := range steps {
		for _, do := range step.do {
			if err := do(ctx); err != nil {
				return fmt.Errorf("%s: %w", step.what, err)
			}
		}
	}
	return nil
}

// startWith returns a step that starts a build, and checks that nothing is lost.
func (d *downgrade) startWith(binary string) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := d.nodes.Start(ctx, binary); err != nil || d.facts == nil {
			return err
		}
		return d.read(ctx)
	}
}

// read updates the facts. It fails if an earlier one has changed, other than the end of a log.
func (d *downgrade) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	var now Facts
	if err := clients.Until(ctx, func() (err error) { now, err = readKafka(ctx, d.nodes.Kafka()); return err }); err != nil {
		return err
	}
	if lost := d.facts.Lost(now); len(lost) > 0 {
		return errors.New(strings.Join(lost, "\n"))
	}
	for p := range sensorsPartitions {
		delete(now, fmt.Sprintf("end of %s-%d", sensorsTopic, p))
	}
	d.facts = now
	return nil
}

func (d *downgrade) write(ctx context.Context) error {
	if err := writeKafka(ctx, d.nodes.Kafka()); err != nil {
		return err
	}
	if err := withKafka(ctx, d.nodes.Kafka(), func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		return createTopic(ctx, admin, sensorsTopic, sensorsPartitions, nil)
	}); err != nil {
		return err
	}
	return errors.Join(d.produce(ctx), d.read(ctx))
}

// produce sends one small record to each partition.
func (d *downgrade) produce(ctx context.Context) error {
	var all []*kgo.Record
	for p := range int32(sensorsPartitions) {
		all = append(all, &kgo.Record{Topic: sensorsTopic, Partition: p, Value: []byte(time.Now().String())})
	}
	return produce(ctx, d.nodes.Kafka(), kgo.NoCompression(), all)
}

func (d *downgrade) kill(context.Context) error { d.nodes.Kill(); return nil }

// crash kills the nodes after records that only the journals have made durable. It then cuts those
// records from the segments, as a power failure would.
func (d *downgrade) crash(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	var before, after progress
	if err := clients.Until(waiting, func() (err error) {
		if before, err = d.progress(); err == nil {
			err = d.produce(waiting)
		}
		if err == nil {
			after, err = d.progress()
		}
		grown, journaled := after.bytes-before.bytes, after.journaled-before.journaled
		if err == nil && (grown != journaled || after.grownSince(before) != sensorsPartitions*len(d.nodes)) {
			err = fmt.Errorf("%d segments have grown by %d bytes, and the journals by %d", after.grownSince(before), grown, journaled)
		}
		return err
	}); err != nil {
		return err
	}
	if err := d.read(ctx); err != nil {
		return err
	}
	d.nodes.Kill()
	for name, size := range before.sizes {
		if err := os.Truncate(name, size); err != nil {
			return err
		}
	}
	return nil
}

// progress is how much the nodes have written to the segments of the sensors' topic, and to their
// journals.
type progress struct {
	sizes            map[string]int64
	bytes, journaled int64
}

func (p progress) grownSince(before progress) (segments int) {
	for name, size := range p.sizes {
		if had, ok := before.sizes[name]; ok && size > had {
			segments++
		}
	}
	return segments
}

func (d *downgrade) progress() (progress, error) {
	p := progress{sizes: map[string]int64{}}
	for _, dir := range d.dirs {
		names, _ := filepath.Glob(dir + "/" + sensorsTopic + "-*/*.log") // the pattern is valid
		for _, name := range names {
			info, err := os.Stat(name)
			if err != nil {
				return p, err
			}
			p.sizes[name], p.bytes = info.Size(), p.bytes+info.Size()
		}
	}
	for _, one := range d.nodes {
		page, err := one.Get("/metrics")
		if err != nil {
			return p, err
		}
		for line := range strings.Lines(string(page)) {
			if strings.HasPrefix(line, "cairn_journal_batch_bytes_total") {
				n, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
				p.journaled += int64(n)
			}
		}
	}
	return p, nil
}
