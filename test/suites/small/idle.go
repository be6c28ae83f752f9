package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/measure"
	"cairn/test/budget"
)

// idleRest is how long a node is left alone before it is looked at: it lets go of files, and gives
// memory back, half a minute after it was used.
const idleRest = 75 * time.Second

// idle looks at a node that has served a few clients and that nobody uses now.
func (s *suite) idle(ctx context.Context, dir string) ([]figure, error) {
	disk, err := mount(ctx, dir) // a node logs a warning if other programs fill its disk
	if err != nil {
		return nil, err
	}
	defer disk.unmount()
	node, err := s.start(ctx, filepath.Join(disk.at, "idle"), nil, nil)
	if err != nil {
		return nil, err
	}
	defer node.Kill()
	if err := topic(ctx, node, "readings", 3, 1, nil); err != nil {
		return nil, err
	}
	if err := useOnce(ctx, node.Kafka); err != nil {
		return nil, err
	}
	if err := pause(ctx, idleRest); err != nil {
		return nil, err
	}
	cpu, err := measure.CPU(node.PID())
	if err != nil {
		return nil, err
	}
	written, err := measure.WriteBytes(node.PID())
	if err != nil {
		return nil, err
	}
	var most measure.Memory // periodic tasks map pages of the binary until the node releases them
	began, watched := time.Now(), s.watched(2*time.Minute, 10*time.Minute)
	for time.Since(began) < watched {
		if err := pause(ctx, time.Second); err != nil {
			return nil, err
		}
		memory, err := measure.ResidentMemory(node.PID())
		if err != nil {
			return nil, err
		}
		if memory.RSS > most.RSS {
			most = memory
		}
	}
	took := time.Since(began)
	cpuThen, err := measure.CPU(node.PID())
	if err != nil {
		return nil, err
	}
	writtenThen, err := measure.WriteBytes(node.PID())
	if err != nil {
		return nil, err
	}
	return []figure{
		{name: "most resident memory", value: float64(most.RSS) / 1e6, unit: "MB", most: budget.IdlePeakResidentMB},
		{name: "of it not from files", value: float64(most.Anon) / 1e6, unit: "MB", most: budget.IdleAnonymousMB},
		{name: "processor time, of a core", value: 100 * (cpuThen - cpu).Seconds() / took.Seconds(), unit: "%", most: budget.IdleCPUPercent, speed: true},
		{name: "written to disk in a minute", value: float64(writtenThen-written) / 1e3 / took.Minutes(), unit: "KB", most: budget.IdleWrittenKB},
	}, nil
}

// useOnce produces some records and reads them in a group.
func useOnce(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("readings"), kgo.ConsumerGroup("readers"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer client.Close()
	const count = 1000
	var records []*kgo.Record
	for i := range count {
		records = append(records, &kgo.Record{Topic: "readings", Value: fmt.Appendf(nil, "reading %d", i)})
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	for seen := 0; seen < count; {
		fetched := client.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			return fmt.Errorf("consume: %w", err)
		}
		seen += fetched.NumRecords()
	}
	return client.CommitUncommittedOffsets(ctx)
}
