package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"

	"cairn/test/bench/measure"
	"cairn/test/bench/results"
	"cairn/test/card"
)

// options are the command's flags.
type options struct {
	cairn, latest, nats string // binaries
	kafka, zookeeper    string // class paths
	release             string // the commit of latest
	dir, out            string
	only, systems       string
	rounds              int
	short, update       bool
	list, needs         bool
}

func main() {
	var o options
	flag.StringVar(&o.cairn, "cairn", "", "cairn's binary")
	flag.StringVar(&o.latest, "latest", "", "binary of the latest release")
	flag.StringVar(&o.release, "release", "", "commit of that binary, for the results (default the latest release's)")
	flag.StringVar(&o.nats, "nats", "", "binary of nats-server")
	flag.StringVar(&o.kafka, "kafka", "", "Kafka's class path")
	flag.StringVar(&o.zookeeper, "zookeeper", "", "ZooKeeper's class path")
	flag.StringVar(&o.dir, "dir", "", "empty directory to work in, on the fast disk")
	flag.StringVar(&o.out, "out", "bench.json", "file for the results")
	flag.StringVar(&o.only, "only", "", "rows or groups to run, separated by commas (default all)")
	flag.StringVar(&o.systems, "systems", "", "systems to run, separated by commas (default all)")
	flag.IntVar(&o.rounds, "rounds", 0, "trials of each system in each row (default depends on the row)")
	flag.BoolVar(&o.short, "short", false, "run one short trial of each system")
	flag.BoolVar(&o.update, "update", false, "keep the results in the file for the rows that do not run")
	flag.BoolVar(&o.list, "list", false, "list the rows and exit")
	flag.BoolVar(&o.needs, "needs", false, "print what the selected rows need, and exit")
	flag.Parse()
	debug.SetGCPercent(400) // the clients share the CPUs with the servers
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	rows, err := selectRows(o.only, o.systems)
	if err != nil {
		return err
	}
	switch {
	case o.list:
		listRows(rows)
		return nil
	case o.needs:
		fmt.Println(strings.Join(needs(rows), " "))
		return nil
	case o.rounds < 0:
		return fmt.Errorf("--rounds must be positive, not %d", o.rounds)
	}
	if slices.Contains(needs(rows), "card") {
		if err := card.Available(); err != nil {
			return err
		}
	}
	file, err := newFile(o, rows)
	if err != nil {
		return err
	}
	b := &bench{options: o, file: file, clusters: map[clusterKey]*cluster{}}
	err = b.run(ctx, rows)
	fmt.Print(file.Report())
	var met, missed, unmeasured int
	for _, check := range file.Checks() {
		switch {
		case !check.Measured:
			unmeasured++
		case check.Met():
			met++
		default:
			missed++
		}
	}
	progress("limits: %d met, %d missed, %d not measured; the results are in %s", met, missed, unmeasured, o.out)
	if failures := file.Failures(); len(failures) > 0 {
		err = errors.Join(err, fmt.Errorf("these measurements failed:\n%s", strings.Join(failures, "\n")))
	}
	return err
}

// newFile describes the run. With -update, it continues the run in the results file instead.
func newFile(o options, rows []row) (*results.File, error) {
	binary, err := os.ReadFile(o.cairn)
	if err != nil {
		return nil, err
	}
	f := &results.File{Commit: "unknown", Binary: fmt.Sprintf("%x", sha256.Sum256(binary)),
		Started: time.Now().UTC().Truncate(time.Second), Short: o.short, Versions: map[string]string{}}
	for _, fact := range measure.Machine(o.dir) {
		if commit, ok := strings.CutPrefix(fact, "commit: "); ok {
			f.Commit = commit
		} else {
			f.Machine = append(f.Machine, fact)
		}
	}
	if o.update {
		old, err := results.Read(o.out)
		if err != nil {
			return nil, err
		}
		if old.Binary != f.Binary || old.Short != f.Short {
			return nil, fmt.Errorf("%s is from another cairn binary, or differs in --short: run without --update", o.out)
		}
		f = old
	}
	return f, addVersions(f.Versions, o, needs(rows))
}

// addVersions records the versions of the programs and client libraries that the run uses.
func addVersions(versions map[string]string, o options, needs []string) error {
	commands := map[string][]string{"cairn": {o.cairn, "version"}}
	for _, need := range needs {
		switch need {
		case "nats":
			commands["NATS"] = []string{o.nats, "--version"}
		case "kafka":
			versions["Kafka"], commands["Java"] = jarVersion(o.kafka, "kafka_2.13"), []string{"java", "-version"}
		case "zookeeper":
			versions["ZooKeeper"], commands["Java"] = jarVersion(o.zookeeper, "zookeeper"), []string{"java", "-version"}
		}
	}
	for name, command := range commands {
		out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("get the version of %s: %w: %s", name, err, out)
		}
		line, _, _ := strings.Cut(string(out), "\n")
		versions[name] = strings.TrimPrefix(strings.TrimPrefix(line, "cairn "), "nats-server: ")
	}
	_, versions[librdkafka] = kafka.LibraryVersion()
	libraries := map[string]string{"github.com/twmb/franz-go": franzGo, "github.com/nats-io/nats.go": "nats.go",
		"github.com/go-zookeeper/zk": goZookeeper}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if name, ok := libraries[module.Path]; ok {
				versions[name] = module.Version
			}
		}
	}
	return nil
}

// jarVersion finds the version of an artifact in the file names of a class path.
func jarVersion(classpath, artifact string) string {
	for jar := range strings.SplitSeq(classpath, ":") {
		name := strings.TrimSuffix(jar[strings.LastIndexByte(jar, '/')+1:], ".jar")
		if version, ok := strings.CutPrefix(name, artifact+"-"); ok && version != "" && version[0] <= '9' {
			return version
		}
	}
	return "unknown"
}

func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, time.Now().UTC().Format("15:04:05 ")+format+"\n", args...)
}
