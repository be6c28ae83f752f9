package controller

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

var rewrite = flag.Bool("rewrite", false, "write the scripts' outputs instead of comparing them")

// rig is a controller with everything that it needs, in memory, on one seeded scheduler.
type rig struct {
	tree      *memoryTree
	clock     *clock.Virtual
	scheduler *mailbox.Scheduler
	catalog   *catalog.Catalog
	c         *Controller
	out       strings.Builder
	epochs    map[int32][]PartitionEpoch
	requested []string
	holdDrop  bool
	drops     []func(error)
	mute      bool    // brokers do not answer for their epochs
	down      []int32 // brokers whose requests fail
	removed   []int32
	seed      uint64
	// logEnd describes the logs that are not in epochs. If it is nil, they are empty.
	logEnd func(broker int32, t *catalog.Topic, index int32) (lastEpoch int32, end int64)
}

var incarnation = catalog.UUID{0xaa, 1}

func newRig(seed uint64, cfg Config) *rig {
	r := &rig{tree: newMemoryTree(), clock: clock.NewVirtual(time.UnixMilli(1_700_000_000_000)), epochs: map[int32][]PartitionEpoch{}, seed: seed}
	r.scheduler = mailbox.NewScheduler(seed, r.clock)
	r.catalog = catalog.New(catalog.Base{BrokerID: 0}, func(p catalog.Problem) { fmt.Fprintf(&r.out, "PROBLEM %s: %v\n", p.Path, p.Err) })
	if cfg.Incarnation.IsZero() {
		cfg.Incarnation = incarnation
	}
	cfg.ClusterID = "scripted"
	r.c = New(cfg, Deps{
		Runtime: r.scheduler, Tree: r.tree, Catalog: r.catalog, Brokers: r,
		Random: rand.NewChaCha8([32]byte{byte(seed)}), Observer: observe.Discard(),
		Removed: func(broker int32) bool { return slices.Contains(r.removed, broker) },
	})
	r.catalog.Follow(r.tree)
	return r
}

func (r *rig) HighestEpochs(broker int32, done func([]PartitionEpoch, error)) {
	r.requested = append(r.requested, fmt.Sprintf("epochs of broker %d", broker))
	if slices.Contains(r.down, broker) {
		done(nil, errTimeout)
	} else if !r.mute {
		done(r.logsOf(broker), nil)
	}
}

// logsOf returns r.epochs, and a log for each other partition that the broker holds.
func (r *rig) logsOf(broker int32) []PartitionEpoch {
	logs := slices.Clone(r.epochs[broker])
	for t := range r.catalog.Current().Topics() {
		for _, p := range t.Partitions {
			listed := func(e PartitionEpoch) bool { return e.Topic == t.ID && e.Partition == p.Index }
			if !p.Holds(broker) || slices.ContainsFunc(r.epochs[broker], listed) {
				continue
			}
			log := PartitionEpoch{Topic: t.ID, Partition: p.Index, Epoch: -1, LastEpoch: -1}
			if r.logEnd != nil {
				log.LastEpoch, log.End = r.logEnd(broker, t, p.Index)
			}
			logs = append(logs, log)
		}
	}
	return logs
}

func (r *rig) DropTopic(broker int32, topic catalog.UUID, done func(error)) {
	t := r.catalog.Current().TopicByID(topic)
	r.requested = append(r.requested, fmt.Sprintf("broker %d to drop %s", broker, t.Name))
	if r.holdDrop {
		r.drops = append(r.drops, done)
		return
	}
	done(nil)
}

// settle runs until nothing happens any more. The clock moves by some milliseconds at most: a work
// that the scheduler runs within three keeps it from jumping to the next deadline.
func (r *rig) settle() {
	for range 10_000 {
		ticked := false
		r.scheduler.Spawn("tick", func() { ticked = true }, nil)
		r.scheduler.RunUntil(time.Second, func() bool { return ticked })
		if !r.tree.deliver() {
			return
		}
	}
	panic("the rig does not settle")
}

func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScript(t, file) })
	}
}

// runScript runs the blocks of a file: commands, a line "----", and what they print, up to an empty
// line.
func runScript(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(1, Config{PartitionsMax: 5000})
	var written strings.Builder
	for block := range strings.SplitSeq(strings.TrimRight(string(text), "\n"), "\n\n") {
		commands, want, _ := strings.Cut(block, "\n----")
		r.out.Reset()
		r.requested = nil
		for line := range strings.Lines(commands) {
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") {
				r.run(strings.Fields(line))
			}
		}
		got := strings.TrimRight(r.out.String(), "\n")
		written.WriteString(commands + "\n----\n")
		if got != "" {
			written.WriteString(got + "\n")
		}
		written.WriteString("\n")
		if want = strings.Trim(want, "\n"); got != want && !*rewrite {
			t.Errorf("%s:\n%s\ngot:\n%s\nwant:\n%s", file, commands, got, want)
		}
	}
	if *rewrite {
		if err := os.WriteFile(file, []byte(strings.TrimRight(written.String(), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func (r *rig) printf(format string, args ...any) { fmt.Fprintf(&r.out, format+"\n", args...) }

func show(err *Error) string {
	if err == nil {
		return "ok"
	}
	return err.Error()
}

// run takes one command of a script.
func (r *rig) run(f []string) {
	word := func(i int) string {
		if i < len(f) {
			return f[i]
		}
		return ""
	}
	switch f[0] {
	case "lead", "follow":
		r.tree.lead(f[0] == "lead")
	case "register":
		r.register(f[1:])
	case "disk":
		r.loseDisk(f[1], f[2], f[3:]...)
	case "unregister":
		r.tree.apply([]catalog.Op{remove(Path(f[1]))})
	case "create":
		r.create(f[1:])
	case "delete":
		r.delete(f[1:])
	case "grow":
		n, _ := strconv.Atoi(word(2))
		r.c.CreatePartitions(CreatePartitions{ValidateOnly: word(3) == "validate", Topics: []MorePartitions{{Topic: f[1], Count: int32(n)}}},
			func(results []TopicResult) {
				for _, t := range results {
					r.printf("grow %s: %s", t.Topic, show(t.Err))
				}
			})
	case "alter", "replace":
		r.alter(f)
	case "elect":
		r.elect(f[1:])
	case "insync":
		r.inSync(f[1:])
	case "reassign":
		r.reassign(f[1:])
	case "rebalance":
		r.rebalance(f[1])
	case "commit":
		r.commit()
	case "catchup":
		r.catchUp()
	case "weigh": // a partition has so many GiB, on each of its brokers
		p, _ := strconv.Atoi(word(2))
		n, _ := strconv.Atoi(word(3))
		t := r.catalog.Current().Topic(word(1))
		for id := range r.epochs {
			r.epochs[id] = slices.DeleteFunc(r.epochs[id], func(e PartitionEpoch) bool { return e.Topic == t.ID && e.Partition == int32(p) })
		}
		for _, id := range t.Partition(int32(p)).Replicas {
			r.epochs[id] = append(r.epochs[id], PartitionEpoch{Topic: t.ID, Partition: int32(p), Epoch: -1, Bytes: int64(n) << 30})
		}
		return
	case "remove":
		r.removed = append(r.removed, numbers(word(1))...)
		return
	case "load":
		r.load(f[1:])
		return
	case "racks":
		r.racks(f[1])
		return
	case "directories":
		r.directories(f[1])
		return
	case "leave":
		r.leave(f[1:])
	case "drain":
		r.tree.apply([]catalog.Op{put(false, catalog.DrainsPath, nil)}) // fails if it exists
		r.tree.apply([]catalog.Op{put(false, catalog.DrainsPath+"/"+f[1], nil)})
	case "undrain":
		r.tree.apply([]catalog.Op{remove(catalog.DrainsPath + "/" + f[1])})
	case "ids":
		r.c.AllocateProducerIDs(func(first int64, n int32, err error) { r.printf("producer ids from %d, %d: %v", first, n, err) })
	case "ensure":
		r.c.EnsureTopic(f[1], func(err error) { r.printf("ensure %s: %v", f[1], err) })
	case "epochs":
		p, _ := strconv.Atoi(word(3))
		e, _ := strconv.Atoi(word(4))
		b, _ := strconv.Atoi(word(1))
		r.epochs[int32(b)] = append(r.epochs[int32(b)], PartitionEpoch{
			Topic: r.catalog.Current().Topic(word(2)).ID, Partition: int32(p), Epoch: int32(e), Directory: directory(word(5), b)})
		return
	case "mute":
		r.mute = word(1) != "off"
		return
	case "hold":
		r.holdDrop = true
		return
	case "dropped":
		for _, done := range r.drops {
			done(nil)
		}
		r.drops = nil
	case "fail":
		r.failNext(f[1:])
		return
	case "advance":
		d, err := time.ParseDuration(f[1])
		if err != nil {
			panic(err)
		}
		r.clock.Advance(d)
	case "asked":
		r.printf("asked: %s", strings.Join(r.requested, ", "))
		return
	case "dump":
		r.dump(f[1:])
		return
	default:
		panic("unknown command " + f[0])
	}
	r.settle()
}

// Path is the registration of a broker given as text.
func Path(id string) string {
	n, _ := strconv.Atoi(id)
	return catalog.BrokerPath(int32(n))
}
