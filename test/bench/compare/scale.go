package main

import (
	"context"
	"fmt"
	"time"

	"cairn/test/nodes/box"
)

// scaleRows show how costs grow with the number of partitions and nodes.
func scaleRows() []row {
	only := []system{cairn}
	follow := func(partitions int, title string) row {
		id := fmt.Sprint("follow-", partitions)
		return row{id: id, table: "fast", title: "50 records/s, one consumer, " + title, scenario: scenario{id, false, 1},
			systems: only, rounds: 1, client: franzGo, consumers: 1, partitions: partitions, recordBytes: 100, rate: 50,
			settles: true, adapt: 10 * time.Second, duration: 20 * time.Second}
	}
	bulk := func(partitions int, title string) row {
		return row{id: fmt.Sprint("card-bulk-", partitions), table: "batched", scenario: scenario{"card-bulk", true, 1},
			title: "8,192 records of 1 KiB in flight, " + title, systems: only, rounds: 1, client: franzGo,
			partitions: partitions, recordBytes: 1024, inFlight: 8192, settles: true, duration: 20 * time.Second}
	}
	return []row{
		follow(1000, "1,000 partitions"), follow(10000, "10,000 partitions"),
		bulk(1, "1 partition"), bulk(64, "64 partitions"),
		{id: "bulk-64-own", table: "bulk", title: "1 KiB, 64 partitions, on the machine's own file system",
			scenario: scenario{"own", false, 1}, ownDisk: true, systems: []system{cairn, latest, kafkaDefault}, rounds: 5,
			client: franzGo, partitions: 64, recordBytes: 1024, inFlight: 8192, duration: 2 * time.Second},
		{id: "restart", table: "restart", title: "10,000 partitions with new records", scenario: scenario{"restart", true, 1},
			systems: only, rounds: 1, client: franzGo, partitions: 10000, recordBytes: 100, restart: true},
		{id: "idle9", table: "idle", title: "The same with more nodes", scenario: scenario{"idle9", false, 3}, kind: idle,
			systems: []system{cairn, cairn.times(9)}, rounds: 3, client: librdkafka, partitions: 64, recordBytes: 100,
			adapt: 25 * time.Second, duration: 8 * time.Second}, // by then, the partitions have closed their files
	}
}

// wearRows last long enough for all periodic writes: the kernel's writeback and the checkpoints.
func wearRows() (rows []row) {
	load := func(rate, partitions int, title string) row {
		return row{id: fmt.Sprintf("card-%dx%d", rate, partitions), table: "wear", title: title,
			systems: []system{cairn}, rounds: 1, client: librdkafka, partitions: partitions, recordBytes: 100,
			rate: float64(rate), broker: map[string]string{"cairn.commit.interval.ms": "100"},
			settles: true, adapt: time.Minute, duration: 30 * time.Minute}
	}
	for _, r := range []row{
		load(20, 4, "20 records/s, 4 partitions"), load(20, 64, "20 records/s, 64 partitions"),
		load(20, 1000, "20 records/s, 1,000 partitions"), load(1, 64, "1 record/s, 64 partitions"),
	} {
		image := r
		image.id, image.title, image.mount = r.id+"-image", r.title+", `commit=600`", "commit=600"
		r.scenario, image.scenario = scenario{r.id, true, 1}, scenario{image.id, true, 1}
		rows = append(rows, r, image)
	}
	return rows
}

// restartFlushes kills a single cairn node, starts it again, and returns the flushes of its card until
// it has served the topic for a while. The card adds no delay.
func (b *bench) restartFlushes(ctx context.Context, c *cluster, topic string) (float64, error) {
	before, err := c.usage()
	if err != nil {
		return 0, err
	}
	node := c.servers[0].(*box.Node)
	node.Kill()
	if err := node.Start(ctx); err != nil {
		return 0, err
	}
	err = retry(ctx, func(ctx context.Context) error { _, err := c.client.stored(ctx, topic); return err })
	if err != nil {
		return 0, err
	}
	pause(ctx, b.scale(c.program.settle))
	after, err := c.usage()
	return float64(after.flushes - before.flushes), err
}

// awaitIdle waits until the files that a server writes once for each new partition are complete.
func (c *cluster) awaitIdle(ctx context.Context) error {
	const cpuMax, attemptsMax = 20, 50 // in ms/s
	for range attemptsMax {
		before, err := c.usage()
		if err != nil {
			return err
		}
		pause(ctx, c.program.settle)
		after, err := c.usage()
		if err != nil || after.since(before, 0).CPU <= cpuMax {
			return err
		}
	}
	return fmt.Errorf("the servers are still busy %v after their first records", attemptsMax*c.program.settle)
}
