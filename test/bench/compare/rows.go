package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/test/bench/results"
)

// The client libraries for systems that speak the Kafka protocol or the ZooKeeper protocol.
const (
	librdkafka  = "librdkafka"
	franzGo     = "franz-go"
	goZookeeper = "go-zookeeper"
	rawFrames   = "prebuilt requests" // test/bench/load, which leaves almost all CPU time to the servers
)

// system is a program with a configuration.
type system struct {
	key       string // for --systems
	name      string
	program   *program
	durable   bool
	topic     map[string]string // settings of each topic
	nodes     int               // if not 0, overrides the scenario's
	producers int               // if not 0, the number of librdkafka producers that share the partitions
}

var (
	cairn           = system{key: "cairn", name: results.Cairn, program: &cairnProgram, durable: true}
	cairnReplicated = system{key: "cairn-replicated", name: "cairn, replicated", program: &cairnProgram,
		topic: map[string]string{"cairn.durability": "replicated"}}
	latest       = system{key: "latest", name: results.Latest, program: &latestProgram, durable: true}
	kafkaDefault = system{key: "kafka", name: results.KafkaDefault, program: &kafkaProgram}
	kafkaFlush   = system{key: "kafka-flush", name: results.KafkaFlush, program: &kafkaProgram, durable: true,
		topic: map[string]string{"flush.messages": "1"}}
	natsDefault    = system{key: "nats", name: results.NATSDefault, program: &natsProgram}
	natsSync       = system{key: "nats-sync", name: results.NATSSync, program: &natsSyncProgram, durable: true}
	cairnZooKeeper = system{key: "cairn", name: results.Cairn, program: &cairnZooKeeperProgram, durable: true}
	zooKeeper      = system{key: "zookeeper", name: results.ZooKeeper, program: &zooKeeperProgram, durable: true}
)

// These variants flush several files at once, so ext4 can combine their journal commits. The search
// for the sustained rate includes them, and cairn is compared with each peer's best variant.
var (
	kafkaFlushParallel = system{key: "kafka-flush-8", name: results.KafkaFlush + ", 8 producers", program: &kafkaProgram, durable: true,
		topic: kafkaFlush.topic, producers: 8} // one for each of Kafka's request handler threads
	natsSyncParallel = system{key: "nats-sync-64", name: results.NATSSync + ", 64 streams", program: &natsSyncProgram, durable: true,
		topic: map[string]string{streamPerPartition: "true"}}
)

// natsSyncBatches is the durable NATS variant for rows in which the Kafka client sends large batches.
var natsSyncBatches = system{key: "nats-sync-batches", name: results.NATSSync + ", batches", program: &natsSyncProgram, durable: true,
	topic: map[string]string{atomicBatches: "true"}}

func (s system) times(nodes int) system {
	s.nodes = nodes
	return s
}

// scenario is a disk and a number of nodes. Its rows are adjacent and share their clusters.
type scenario struct {
	name  string
	card  bool
	nodes int
}

// kind is how a row is measured.
type kind int

const (
	repeated kind = iota // the same trial in each round
	searched             // a search for the highest sustained rate
	idle                 // no load
	confined             // a search for the smallest cgroup
)

// row is one load. It has either a rate or a number of records in flight.
type row struct {
	id, table, title string
	target           bool // the row has absolute limits; --only targets selects these rows
	scenario
	kind    kind
	systems []system
	rounds  int

	client      string
	idempotent  bool          // for librdkafka; franz-go is always idempotent
	producers   int           // copied from the system of a trial
	consumers   int           // that follow the topic during the load
	linger      time.Duration // for franz-go, if not the default; noLinger for 0
	partitions  int
	recordBytes int
	rate        float64
	inFlight    int
	duration    time.Duration
	broker      map[string]string // cluster-wide settings during the trial
	cardBytes   int64             // if not the default; the row then needs its own scenario
	mount       string            // options of the card; the row then needs its own scenario
	ownDisk     bool              // never adds a journal to the fast disk; needs its own scenario too
	repeats     int               // further wearDurations of a trial that has this duration
	restart     bool              // after the load, one cairn node is killed and started again
	settles     bool              // waits for the one-time writes of a new topic
	adapt       time.Duration     // unmeasured load at the row's rate before the trial
	powerCut    bool              // the power fails under load before the records are read back; for one cairn node
	raw         rawLoad           // for the client rawFrames
	queue       queueLoad         // measures a consumer instead of a producer
	lookup      lookupLoad        // measures lookups by time instead of a producer
}

// wearDuration is the length of a trial that measures wear: Linux's default writeback interval.
const wearDuration = 30 * time.Second

// allRows returns the rows in the order in which they run.
func allRows() []row {
	return slices.Concat(cardRows(), fastRows(), memoryRows(), scaleRows(), queueRows(), lookupRows(), releaseRows(), zooKeeperRows(), wearRows())
}

var brokers = []system{cairn, kafkaFlush, natsSync, kafkaDefault, natsDefault}

func cardRows() []row {
	one, three := scenario{"card", true, 1}, scenario{"card3", true, 3}
	sensors := func(rate, partitions int, title string, systems ...system) row {
		return row{id: fmt.Sprintf("card-%dx%d", rate, partitions), table: "card", title: title, target: true,
			scenario: one, systems: systems, rounds: 1,
			client: librdkafka, partitions: partitions, recordBytes: 100, rate: float64(rate), duration: wearDuration}
	}
	main := sensors(1000, 64, "1,000 records/s, 64 partitions", brokers...)
	main.rounds = 3
	idempotent := sensors(1000, 64, "1,000 records/s, 64 partitions, idempotent librdkafka", cairn)
	idempotent.id, idempotent.idempotent = idempotent.id+"-idempotent", true
	interval := sensors(50, 64, "50 records/s, 64 partitions, `cairn.commit.interval.ms=500`", cairn)
	interval.id, interval.broker = interval.id+"-interval", map[string]string{"cairn.commit.interval.ms": "500"}
	// A single wearDuration has either one journal checkpoint or none.
	cycles := sensors(1000, 1000, "The same for four minutes", cairn)
	cycles.id, cycles.repeats, cycles.target = cycles.id+"-cycles", 7, false
	// The node samples its card once a minute, and needs two samples to choose an interval.
	life := sensors(50, 64, "50 records/s, 64 partitions, 32 GB, `cairn.flash.life.years=5`", cairn)
	life.id, life.broker = life.id+"-life", map[string]string{"cairn.flash.life.years": "5"}
	life.scenario, life.cardBytes, life.powerCut = scenario{"life", true, 1}, 32e9, true
	life.adapt, life.duration = 130*time.Second, 2*time.Minute
	replicated := sensors(1000, 64, main.title, brokers...)
	replicated.id, replicated.table, replicated.scenario, replicated.target = "card3-1000x64", "card3", three, false
	// Kafka handles one request per connection at a time, so it replicates faster with fewer requests.
	combined := replicated
	combined.id, combined.title, combined.client = replicated.id+"-franz-go", "The same with franz-go", franzGo
	combined.systems = []system{cairn, kafkaDefault}
	return []row{
		main, idempotent,
		sensors(1000, 1, "1,000 records/s, 1 partition", cairn, kafkaFlush),
		sensors(50, 1, "50 records/s, 1 partition", cairn),
		sensors(50, 64, "50 records/s, 64 partitions", brokers...),
		interval,
		{id: "sustained", table: "sustained", title: "100 bytes, 64 partitions", scenario: one, kind: searched,
			systems: []system{cairn, kafkaFlush, natsSync, kafkaFlushParallel, natsSyncParallel},
			client:  librdkafka, partitions: 64, recordBytes: 100, duration: wearDuration},
		{id: "batched", table: "batched", title: "50,000 records of 100 bytes in flight, 64 partitions, linger 250 ms", scenario: one,
			systems: []system{cairn, kafkaFlush, natsSyncBatches}, rounds: 1, client: franzGo, partitions: 64, recordBytes: 100, inFlight: 50000,
			linger: 250 * time.Millisecond, duration: 15 * time.Second},
		// These rows run last, so that their memory use does not show in the other rows.
		sensors(1000, 1000, "1,000 records/s, 1,000 partitions", cairn, kafkaFlush, kafkaDefault), cycles,
		sensors(50, 1000, "50 records/s, 1,000 partitions", cairn),
		life, replicated, combined,
	}
}

func fastRows() []row {
	one, three := scenario{"fast", false, 1}, scenario{"fast3", false, 3}
	withReplicated := []system{cairn, kafkaFlush, natsSync, cairnReplicated, kafkaDefault, natsDefault}
	synchronous := func(id string, s scenario) row {
		return row{id: id, table: "fast", title: "One record in flight, 1 partition", scenario: s, systems: withReplicated, rounds: 3,
			client: librdkafka, partitions: 1, recordBytes: 100, inFlight: 1, duration: 2 * time.Second}
	}
	bulk := func(id, title string, s scenario, partitions int, systems []system) row {
		return row{id: id, table: "bulk", title: title, scenario: s, systems: systems, rounds: 3,
			client: franzGo, partitions: partitions, recordBytes: 1024, inFlight: 8192, duration: 2 * time.Second}
	}
	single := func(id string, s scenario) row {
		return row{id: id, table: "fast", title: "200 single records/s, 12 partitions, one consumer", scenario: s,
			systems: append(slices.Clone(brokers), latest), rounds: 8, client: franzGo, linger: noLinger, consumers: 1,
			partitions: 12, recordBytes: 100, rate: 200, duration: 2 * time.Second}
	}
	return []row{
		synchronous("sync", one), single("single", one),
		{id: "fast-10000x64", table: "fast", title: "10,000 records/s, 64 partitions", scenario: one, systems: brokers, rounds: 3,
			client: librdkafka, partitions: 64, recordBytes: 100, rate: 10000, duration: 3 * time.Second},
		{id: "follow", table: "fast", title: "1,000 records/s, 64 partitions, ten consumers", scenario: one, systems: []system{cairn, latest, kafkaDefault},
			rounds: 5, client: franzGo, consumers: 10, partitions: 64, recordBytes: 100, rate: 1000, duration: 5 * time.Second},
		bulk("bulk-1", "1 KiB, 1 partition", one, 1, []system{cairn, kafkaFlush, kafkaDefault}),
		bulk("bulk-64", "1 KiB, 64 partitions", one, 64, append(slices.Clone(withReplicated), natsSyncBatches)),
		{id: "idle", table: "idle", title: "One idle topic of 64 partitions", scenario: three, kind: idle,
			systems: []system{cairn, latest, kafkaDefault, natsDefault}, rounds: 3,
			client: librdkafka, partitions: 64, recordBytes: 100, duration: 5 * time.Second},
		synchronous("sync3", three), single("single3", three),
		bulk("bulk3-64", "1 KiB, 64 partitions", three, 64, brokers),
	}
}

// queueRows compare share consumers with Kafka's, and plain consumers with the latest release.
func queueRows() []row {
	queue := func(id, title string, peer system, rounds int, load queueLoad) row {
		load.batchRecords = 100
		return row{id: id, table: "queues", title: title, scenario: scenario{"queues", false, 1}, systems: []system{cairn, peer}, rounds: rounds,
			client: franzGo, partitions: 1, recordBytes: 100, queue: load}
	}
	return []row{
		queue("share-single", "Share consumer, one record at a time", kafkaDefault, 3, queueLoad{records: 4000, fetchRecords: 1}),
		queue("share-batches", "Share consumer, 500 records at a time", kafkaDefault, 3, queueLoad{records: 1_000_000, fetchRecords: 500}),
		queue("plain-consumer", "Plain consumer, 500 records at a time", latest, 40, queueLoad{records: 1_000_000, fetchRecords: 500, plain: true}),
	}
}

// lookupRows share the clusters of queueRows.
func lookupRows() []row {
	return []row{{id: "time-lookup", table: "lookups", title: "200,000 records of 8 seconds, zstd batches of 1 MB",
		scenario: scenario{"queues", false, 1}, systems: []system{cairn, kafkaDefault}, rounds: 10, client: franzGo,
		partitions: 1, recordBytes: 120, lookup: lookupLoad{records: 200_000, recordsPerMillisecond: 25, lookups: 300}}}
}

// releaseRows have many short rounds, because their limits are as small as the machine's noise.
func releaseRows() []row {
	builds, replicas := []system{cairn, latest}, []system{cairn, cairn.times(3)}
	raw := func(id, title string, systems []system, rounds, partitions, recordBytes int, load rawLoad) row {
		return row{id: id, table: "release", title: title, scenario: scenario{"release", false, 1}, systems: systems, rounds: rounds,
			client: rawFrames, partitions: partitions, recordBytes: recordBytes, raw: load}
	}
	const bulkTitle = "Batches of 64 records of 1 KiB, 6 connections × 4 in flight"
	bulk := rawLoad{batchRecords: 64, connections: 6, window: 4, requests: 6000}
	return []row{
		raw("release-sync", "One record of 100 bytes in flight", builds, 20, 1, 100, rawLoad{batchRecords: 1, connections: 1, window: 1, requests: 3000}),
		raw("release-bulk", bulkTitle, builds, 20, 3, 1024, bulk),
		raw("replication-bulk", bulkTitle, replicas, 10, 3, 1024, bulk),
		raw("replication-small", "Single records of 1 KiB, 6 connections × 10 in flight", replicas, 10, 3, 1024,
			rawLoad{batchRecords: 1, connections: 6, window: 10, requests: 40000}),
	}
}

// zooKeeperRows write 64 znodes over one session. test/bench/run-peer compares reads and watches.
func zooKeeperRows() (rows []row) {
	for _, nodes := range []int{1, 3} {
		base := row{table: "zookeeper", systems: []system{cairnZooKeeper, zooKeeper}, client: goZookeeper, partitions: 64, recordBytes: 100}
		onCard, onDisk := base, base
		onCard.id, onCard.title = fmt.Sprintf("zookeeper%d-card", nodes), "Card, 1,000 writes/s"
		onCard.scenario, onCard.rounds, onCard.rate, onCard.duration = scenario{onCard.id, true, nodes}, 1, 1000, 15*time.Second
		onDisk.id, onDisk.title = fmt.Sprintf("zookeeper%d-fast", nodes), "Fast disk, 64 writes in flight"
		onDisk.scenario, onDisk.rounds, onDisk.inFlight, onDisk.duration = scenario{onDisk.id, false, nodes}, 3, 64, 2*time.Second
		rows = append(rows, onCard, onDisk)
	}
	return rows
}

// names returns the words by which --only selects the row.
func (r row) names() []string {
	if r.kind == confined {
		return []string{r.id, "table:" + r.table} // "fast" needs no root
	}
	names := []string{r.id, "table:" + r.table, map[bool]string{true: "card", false: "fast"}[r.card]}
	if r.target {
		names = append(names, "targets")
	}
	return names
}

// selectRows applies --only and --systems. A word that matches nothing is an error.
func selectRows(only, systems string) (selected []row, err error) {
	split := func(list string) []string {
		return strings.FieldsFunc(list, func(c rune) bool { return c == ',' || c == ' ' })
	}
	wantedRows, wantedSystems := split(only), split(systems)
	var knownRows, knownSystems []string
	for _, r := range allRows() {
		knownRows = append(knownRows, r.names()...)
		if slices.Contains(wantedSystems, latest.key) {
			r.systems = withLatest(r.systems)
		}
		r.systems = slices.DeleteFunc(slices.Clone(r.systems), func(s system) bool {
			knownSystems = append(knownSystems, s.key)
			return len(wantedSystems) > 0 && !slices.Contains(wantedSystems, s.key)
		})
		wanted := slices.ContainsFunc(r.names(), func(name string) bool { return slices.Contains(wantedRows, name) })
		if len(r.systems) > 0 && (wanted || len(wantedRows) == 0) {
			selected = append(selected, r)
		}
	}
	for _, name := range wantedRows {
		if !slices.Contains(knownRows, name) {
			return nil, fmt.Errorf("unknown row %q: --list shows the rows", name)
		}
	}
	for _, key := range wantedSystems {
		if !slices.Contains(knownSystems, key) {
			return nil, fmt.Errorf("unknown system %q: --list shows the systems of each row", key)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("none of the rows %q has one of the systems %q", only, systems)
	}
	return selected, nil
}

// withLatest adds the latest release to the systems of a row that lacks it.
func withLatest(systems []system) []system {
	if slices.ContainsFunc(systems, func(s system) bool { return s.key == latest.key }) {
		return systems
	}
	systems = slices.Clone(systems)
	for _, s := range systems {
		if s.key == cairn.key {
			twin := latest.times(s.nodes)
			if s.program == &cairnZooKeeperProgram {
				twin.program = &latestZooKeeperProgram
			}
			systems = append(systems, twin)
		}
	}
	return systems
}

func listRows(rows []row) {
	const format = "%-24s %-28s %-5v %s\n"
	fmt.Printf(format, "ROW", "GROUPS", "NODES", "SYSTEMS")
	for _, r := range rows {
		var keys []string
		for _, s := range r.systems {
			keys = append(keys, s.key)
		}
		fmt.Printf(format, r.id, strings.Join(r.names()[1:], ","), r.nodes, strings.Join(slices.Compact(keys), ","))
	}
}

// needs returns what run-compare must provide for the rows: "card", and the programs.
func needs(rows []row) (all []string) {
	for _, r := range rows {
		if r.card {
			all = append(all, "card")
		}
		for _, s := range r.systems {
			all = append(all, s.program.need)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
