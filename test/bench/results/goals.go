package results

// Goals compares the run with the goals for the loads in which a peer is close or ahead. Unlike a
// limit, a goal may never have been met.
func (f *File) Goals() []Check {
	return []Check{
		f.pair("CPU time to serve a first bulk read, 64 partitions ÷ Kafka", "bulk-64", KafkaDefault, 1, consumeCPU, 1, false),
		f.pair("CPU time with ten consumers that follow 64 partitions ÷ Kafka", "follow", KafkaDefault, 1, cpuPerRecord, 0.4, false),
		f.pair("Durable bulk throughput, 64 partitions ÷ unflushed Kafka", "bulk-64", KafkaDefault, 1, rate, 0.9, true),
		f.pair("One synchronous producer's rate ÷ flushing NATS", "sync", NATSSync, 1, rate, 1.05, true),
		f.pair("Idle CPU time of three nodes ÷ NATS", "idle", NATSDefault, 3, cpu, 0.9, false),
		f.pair("CPU time of three nodes on the card ÷ flushing NATS", "card3-1000x64", NATSSync, 3, cpuPerRecord, 1.5, false),
		f.pair("Anonymous memory at 1,000 records/s ÷ default NATS", "card-1000x64", NATSDefault, 1, anonymous, 0.9, false),
		f.pair("p99 of ZooKeeper writes on the card ÷ ZooKeeper", "zookeeper1-card", ZooKeeper, 1, p99, 1, false),
	}
}

// pair checks cairn's figure, divided by that of another system in the same row.
func (f *File) pair(name, row, system string, nodes int, of figure, limit float64, atLeast bool) Check {
	check := ratio(name, f.cell(row, Cairn, nodes), f.cell(row, system, nodes), of, limit)
	check.AtLeast = atLeast
	return check
}
