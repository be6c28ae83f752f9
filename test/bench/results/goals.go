package results

// Goals compares the run with the goals for a site of three small machines. Unlike a limit, a goal may
// never have been met. TestWear of package site measures the goal for pipelines.
func (f *File) Goals() []Check {
	one := func(row string) *Cell { return f.cell(row, Cairn, 1) }
	bulk := ratio("Card: bulk throughput, 64 partitions ÷ one", one("card-bulk-64"), one("card-bulk-1"), rate, 0.7)
	bulk.AtLeast = true
	idle := ratio("Idle CPU time per node, nine nodes ÷ three",
		f.cell("idle9", Cairn, 9), f.cell("idle9", Cairn, 3), cpu, 1.2)
	idle.Value /= 3
	smallest := one("memory")
	return []Check{
		f.againstRelease("CPU time of 200 single records/s on three nodes", "single3", 3, cpu, 0.6, false),
		f.pair("CPU time of three idle nodes ÷ NATS", "idle", NATSDefault, 3, cpu, 1, false),
		f.pair("ZooKeeper writes on three cards: CPU time ÷ ZooKeeper", "zookeeper3-card", ZooKeeper, 3, cpu, 0.9, false),
		f.pair("The p99 of that load ÷ ZooKeeper", "zookeeper3-card", ZooKeeper, 3, p99, 1, false),
		absolute("Card, 1,000 records/s, 1,000 partitions, for four minutes: device bytes per byte",
			one("card-1000x1000-cycles"), wear, 12),
		absolute("Smallest cgroup for 1,000 records/s, in MiB",
			smallest, func(Sample) float64 { return float64(smallest.CgroupMiB) }, 32),
		absolute("Card, 20 records/s, 1,000 partitions, commit interval 100 ms: GB written a day",
			one("card-20x1000"), gigabytesPerDay, 10),
		absolute("The same with the mount options of the images", one("card-20x1000-image"), gigabytesPerDay, 10),
		f.pair("CPU time of three nodes on the card ÷ flushing NATS", "card3-1000x64", NATSSync, 3, cpuPerRecord, 0.95, false),
		absolute("The p50 of that load, in ms", f.cell("card3-1000x64", Cairn, 3), p50, 28),
		f.pair("CPU time with ten consumers of 64 partitions ÷ Kafka", "follow", KafkaDefault, 1, cpuPerRecord, 0.33, false),
		ratio("CPU time with one consumer at 50 records/s, 10,000 partitions ÷ 1,000",
			one("follow-10000"), one("follow-1000"), cpu, 1.2),
		bulk,
		f.pair("Durable bulk throughput, 64 partitions ÷ unflushed Kafka, on the machine's own file system",
			"bulk-64-own", KafkaDefault, 1, rate, 0.65, true),
		absolute("Device flushes of a restart after a kill, 10,000 partitions", one("restart"), restartFlushes, 500),
		idle,
		f.pair("First bulk read, 64 partitions: CPU time ÷ Kafka", "bulk-64", KafkaDefault, 1, consumeCPU, 1.2, false),
		f.pair("A repeated lookup by time in a compressed log: CPU time ÷ Kafka", "time-lookup", KafkaDefault, 1, cpuPerRecord, 1, false),
	}
}

// gigabytesPerDay is the wear of a fixed rate of 100-byte records.
func gigabytesPerDay(s Sample) float64 { return s.Wear * s.Offered * 100 * 86400 / 1e9 }

func restartFlushes(s Sample) float64 { return s.RestartFlushes }

// pair checks cairn's figure, divided by that of another system in the same row.
func (f *File) pair(name, row, system string, nodes int, of figure, limit float64, atLeast bool) Check {
	check := ratio(name, f.cell(row, Cairn, nodes), f.cell(row, system, nodes), of, limit)
	check.AtLeast = atLeast
	return check
}

// againstRelease checks cairn's figure, divided by that of the release that ran in the same row.
func (f *File) againstRelease(name, row string, nodes int, of figure, limit float64, atLeast bool) Check {
	if r := f.Row(row); r != nil {
		for _, c := range r.Cells {
			if commit, ok := c.Commit(); ok {
				return f.pair(name+" ÷ release "+commit, row, c.System, nodes, of, limit, atLeast)
			}
		}
	}
	return Check{Name: name + " ÷ a release", Limit: limit, AtLeast: atLeast}
}
