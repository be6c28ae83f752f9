package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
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
	// refusal is the part of meta.properties that a release prints when it refuses a live journal.
	refusal = "its commit journal holds records; start the newer cairn and stop it cleanly"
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
	treats := "refuses"
	if s.atLeast(thirdRelease) {
		treats = "reads"
	}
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
		s.outcome(c.name+": the release "+treats+" a live journal, and has all records after a replay", began, faults)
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
	crash := []func(context.Context) error{d.startWith(d.new), d.crash, d.refused}
	type step struct {
		what string
		do   []func(context.Context) error
	}
	steps := []step{
		{"write with the release", []func(context.Context) error{d.startWith(d.old), d.write, d.kill}},
		{"first crash", crash},
		{"downgrade after a start and a clean stop", []func(context.Context) error{d.startWith(d.new), d.stop, d.startWith(d.old), d.stop}},
		{"second crash", crash},
		{"downgrade after cairn data replay", []func(context.Context) error{d.replay, d.startWith(d.old)}},
	}
	if d.atLeast(thirdRelease) {
		steps = []step{steps[0], {"downgrade after a crash", []func(context.Context) error{d.startWith(d.new), d.crash, d.startWith(d.old)}}}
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

func (d *downgrade) stop(context.Context) error {
	failures := make(chan error, len(d.nodes))
	for _, one := range d.nodes {
		go func() { failures <- one.Stop(stopMax) }()
	}
	var err error
	for range d.nodes {
		err = errors.Join(err, <-failures)
	}
	return err
}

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

// refused checks that the release exits with the message, and changes no log directory.
func (d *downgrade) refused(ctx context.Context) error {
	before, err := checksums(d.dirs)
	if err != nil {
		return err
	}
	if err := d.startRefused(ctx); err != nil {
		return err
	}
	after, err := checksums(d.dirs)
	if changed := append(before.Lost(after), after.Lost(before)...); len(changed) > 0 {
		return fmt.Errorf("the release has changed files:\n%s", strings.Join(changed, "\n"))
	}
	return err
}

// startRefused starts the release on all nodes at once, so that they could form a quorum.
func (d *downgrade) startRefused(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serveMax)
	defer cancel()
	before := d.refusals()
	for _, one := range d.nodes {
		if one.Use(d.old); one.Spawn() != nil {
			return errors.New("the release cannot be run")
		}
	}
	for i, one := range d.nodes {
		var exit *exec.ExitError
		if err := one.Ready(ctx); !errors.As(err, &exit) {
			return fmt.Errorf("node %d: the release has not failed beside a live journal: %v", i+1, err) //nolint:errorlint // it may be nil
		}
	}
	if reported := d.refusals() - before; reported < len(d.nodes) {
		return fmt.Errorf("%d of %d nodes say %q", reported, len(d.nodes), refusal)
	}
	return nil
}

// refusals counts the refusals in the output of the nodes.
func (d *downgrade) refusals() (n int) {
	_ = filepath.WalkDir(d.home, func(name string, e fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, ".log") && !strings.HasPrefix(e.Name(), "0") {
			text, _ := os.ReadFile(name)
			n += strings.Count(string(text), refusal)
		}
		return nil
	})
	return n
}

// replay runs cairn data replay on every node. With two log directories, it first replays only one,
// which must not be enough for the release.
func (d *downgrade) replay(ctx context.Context) error {
	var flags []string
	if len(d.dirs) > len(d.nodes) {
		partial := filepath.Join(d.home, "first.toml")
		if err := os.WriteFile(partial, fmt.Appendf(nil, "[kafka]\n\"log.dirs\" = %q\n", d.dirs[0]), 0o644); err != nil {
			return err
		}
		if err := errors.Join(d.replayNode(ctx, 0, "--config", partial), d.startRefused(ctx)); err != nil {
			return fmt.Errorf("with only the second journal live: %w", err)
		}
		flags = []string{"--config", filepath.Join(d.home, "cairn.toml")}
	}
	for i := range d.nodes {
		if err := d.replayNode(ctx, i, flags...); err != nil {
			return err
		}
	}
	return nil
}

func (d *downgrade) replayNode(ctx context.Context, i int, flags ...string) error {
	out, err := exec.CommandContext(ctx, d.new, append([]string{"data", "replay", "--data", d.nodes[i].Data()}, flags...)...).CombinedOutput()
	if err != nil || strings.Count(string(out), "replayed the commit journal") != 1 {
		return fmt.Errorf("cairn data replay on node %d: %v: %s", i+1, err, out) //nolint:errorlint // it may be nil
	}
	return nil
}

// checksums returns the checksum of every file below the directories.
func checksums(dirs []string) (Facts, error) {
	all := Facts{}
	for _, dir := range dirs {
		if err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || strings.Contains(e.Name(), "ballast") {
				return err
			}
			b, err := os.ReadFile(name)
			all[name] = fmt.Sprintf("%x", sha256.Sum256(b))
			return err
		}); err != nil {
			return nil, err
		}
	}
	return all, nil
}
