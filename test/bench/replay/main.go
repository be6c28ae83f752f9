// Command replay measures how long a node needs after a power failure until it serves all its
// partitions, on a model of an SD card and with a full commit journal. It compares that with a
// baseline that has no journal, and fails if the difference is above the limit or a record is lost.
//
//	go run ./test/bench/replay -cairn bin/cairn -baseline RELEASED-BINARY
//
// It needs root, as package card does. It ends only the processes that it started.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/card"
	"cairn/test/clients"
	"cairn/test/nodes/box"
)

const (
	topic       = "sensors"
	recordBytes = 900
	// extraMax is how much longer than the baseline the start may take.
	extraMax = 15 * time.Second
	// journalFileBytes is the size of each of the journal's two files.
	journalFileBytes = 16 << 20
	timeout          = 10 * time.Minute
)

func main() {
	cairn := flag.String("cairn", "bin/cairn", "binary to measure")
	baseline := flag.String("baseline", "", "binary without a commit journal; empty: no comparison")
	partitions := flag.Int("partitions", 1000, "number of partitions")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := compare(ctx, *cairn, *baseline, int32(*partitions))
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, cairn, baseline string, partitions int32) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	with := &trial{binary: cairn, partitions: partitions}
	if err := with.run(ctx, with.fillJournal); err != nil || baseline == "" {
		return err
	}
	without := &trial{binary: baseline, partitions: partitions}
	err := without.run(ctx, func(ctx context.Context) (err error) {
		for err == nil && without.rounds < with.crashed {
			err = without.produce(ctx)
		}
		return err
	})
	if err != nil {
		return err
	}
	extra := with.start - without.start
	if extra > extraMax {
		return fmt.Errorf("the start takes %.1f s longer than the baseline's; the limit is %v", extra.Seconds(), extraMax)
	}
	fmt.Printf("ok  the start takes %+.1f s compared with the baseline's; the limit is %v\n", extra.Seconds(), extraMax)
	return nil
}

// trial is one binary on a card of its own.
type trial struct {
	binary     string
	partitions int32

	card   *card.Card
	node   *box.Node
	client *kgo.Client
	rounds int64 // acknowledged records in each partition

	crashed int64         // rounds at the power failure
	start   time.Duration // from the next start until all partitions were online
}

// run produces with the load function, cuts the power, and times the next start and stop.
func (t *trial) run(ctx context.Context, load func(context.Context) error) (err error) {
	dir, err := os.MkdirTemp("", "cairn-replay-")
	if err != nil {
		return err
	}
	defer func() {
		if err == nil {
			err = os.RemoveAll(dir)
		}
	}()
	if t.card, err = card.Mount(filepath.Join(dir, "card"), card.Model{}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.card.SetModel(card.Model{}), t.card.Close()) }()
	config := box.Config{Binary: t.binary, Data: filepath.Join(t.card.Dir, "data"), Log: filepath.Join(dir, "cairn.log")}
	if t.node, err = box.New(config); err != nil {
		return err
	}
	defer t.node.Kill()
	t.client, err = kgo.NewClient(kgo.SeedBrokers(t.node.Kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer t.client.Close()
	if err := t.node.Start(ctx); err != nil {
		return err
	}
	if _, err := kadm.NewClient(t.client).CreateTopic(ctx, t.partitions, 1, nil, topic); err != nil {
		return err
	}
	if err := load(ctx); err != nil {
		return err
	}
	if err := errors.Join(t.card.CutPower(t.node.Kill), t.card.SetModel(card.A1)); err != nil {
		return err
	}
	return t.restart(ctx)
}

func (t *trial) restart(ctx context.Context) error {
	began := time.Now()
	if err := t.node.Start(ctx); err != nil {
		return err
	}
	if err := t.checkEnds(ctx); err != nil {
		return err
	}
	t.start, t.crashed = time.Since(began), t.rounds
	if err := errors.Join(t.produce(ctx), t.produce(ctx)); err != nil {
		return err
	}
	began = time.Now()
	if err := t.node.Stop(timeout); err != nil {
		return err
	}
	fmt.Printf("%s: %d partitions with %d records each: start after a power failure %.1f s, clean stop %.1f s\n",
		t.binary, t.partitions, t.crashed, t.start.Seconds(), time.Since(began).Seconds())
	return nil
}

// produce sends one record to each partition.
func (t *trial) produce(ctx context.Context) error {
	var all []*kgo.Record
	for p := range t.partitions {
		all = append(all, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, recordBytes)})
	}
	t.rounds++
	return t.client.ProduceSync(ctx, all...).FirstErr()
}

// fillJournal produces until both journal files are nearly full, or the first one has been freed.
// The card becomes slow shortly before the first file is full, so that freeing it takes time.
func (t *trial) fillJournal(ctx context.Context) error {
	round := 2 * float64(t.partitions) * recordBytes // at least what one round writes
	for {
		if err := t.produce(ctx); err != nil {
			return err
		}
		page, err := t.node.Get("/metrics")
		if err != nil {
			return err
		}
		written, freed := metric(page, "cairn_journal_written_bytes_total"), metric(page, "cairn_journal_checkpoints_total")
		switch {
		case freed > 0:
			return fmt.Errorf("the first journal file was freed after %.1f MiB, before the second was full; run the benchmark again", written/(1<<20))
		case written > 2*journalFileBytes-round:
			fmt.Printf("the journal holds %.1f of %d MiB\n", written/(1<<20), 2*journalFileBytes>>20)
			return nil
		case written > journalFileBytes-round:
			if err := t.card.SetModel(card.A1); err != nil {
				return err
			}
		}
	}
}

func metric(page []byte, name string) (value float64) {
	for line := range strings.Lines(string(page)) {
		if fields := strings.Fields(line); strings.HasPrefix(line, name) {
			value, _ = strconv.ParseFloat(fields[len(fields)-1], 64) // 0 fails the benchmark by its timeout
		}
	}
	return value
}

// checkEnds waits until every partition is online, and checks that none has lost a record.
func (t *trial) checkEnds(ctx context.Context) error {
	var ends kadm.ListedOffsets
	if err := clients.Until(ctx, func() (err error) {
		ends, err = kadm.NewClient(t.client).ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	}); err != nil {
		return err
	}
	for p := range t.partitions {
		if end, _ := ends.Lookup(topic, p); end.Offset != t.rounds {
			return fmt.Errorf("partition %d ends at offset %d, but %d records were acknowledged", p, end.Offset, t.rounds)
		}
	}
	return nil
}
