//go:build events

package events

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/nodes/box"
)

const patience = 3 * time.Minute

var binary = flag.String("events.binary", "", "the absolute path of the cairn binary to test; by default it is built")

func TestMain(m *testing.M) {
	flag.Parse()
	if err := buildAndRun(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func buildAndRun(m *testing.M) error {
	dir, err := os.MkdirTemp("", "events")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *binary == "" {
		*binary = filepath.Join(dir, "cairn")
		if out, err := exec.Command("go", "build", "-o", *binary, "cairn/cmd/cairn").CombinedOutput(); err != nil {
			return fmt.Errorf("build cairn: %w\n%s", err, out)
		}
	}
	if m.Run() != 0 {
		return errors.New("some tests have failed")
	}
	return nil
}

type cluster struct {
	t     *testing.T
	dir   string // the working directory of commands
	nodes []*box.Box
	// socket makes commands use the first node's Unix socket, as an admin.
	socket bool
}

func startCluster(t *testing.T, nodes int) *cluster {
	c := &cluster{t: t, dir: t.TempDir()}
	c.save("cairn.toml", "[kafka]\n\"log.retention.check.interval.ms\" = 500\n\"transaction.state.log.num.partitions\" = 1\n")
	var err error
	c.nodes, err = box.Join(*binary, c.dir, nodes, "env", "CAIRN_CLOCK=trusted", "CAIRN_CONFIG="+filepath.Join(c.dir, "cairn.toml"))
	c.must(err)
	t.Cleanup(c.showLogs)
	for _, n := range c.nodes {
		t.Cleanup(n.Kill)
		c.must(n.Spawn())
	}
	for _, n := range c.nodes {
		c.must(n.Ready(c.context()))
	}
	admin := kadm.NewClient(c.client())
	c.eventually("all brokers are registered", func() error {
		brokers, err := admin.ListBrokers(c.context())
		return errors.Join(err, expect(len(brokers) == nodes, "%v", brokers))
	})
	return c
}

func (c *cluster) showLogs() {
	if c.t.Failed() {
		for i, n := range c.nodes {
			log, _ := os.ReadFile(filepath.Join(n.Data(), "..", "cairn.log"))
			c.t.Logf("the log of node %d ends with\n%s", i+1, log[max(len(log)-2500, 0):])
		}
	}
}

func expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) context() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	c.t.Cleanup(cancel)
	return ctx
}

func (c *cluster) eventually(what string, try func() error) {
	c.t.Helper()
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(patience); ; <-poll.C {
		if err := try(); err == nil {
			return
		} else if time.Now().After(deadline) {
			c.t.Fatalf("not within %v: %s: %v", patience, what, err)
		}
	}
}

func (c *cluster) save(name, text string) {
	c.t.Helper()
	c.must(os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600))
}

func (c *cluster) bootstrap() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.Kafka)
	}
	return all
}

func (c *cluster) running() *box.Box { return c.nodes[slices.IndexFunc(c.nodes, (*box.Box).Running)] }

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.bootstrap()...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, opts...)...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

// environment leads the command line to this cluster, and to nothing else.
func (c *cluster) environment() []string {
	if c.socket {
		return []string{"HOME=" + c.dir, "CAIRN_DATA=" + c.nodes[0].Data()}
	}
	return []string{"HOME=" + c.dir, "CAIRN_HTTP=" + c.running().HTTP, "CAIRN_BOOTSTRAP=" + c.running().Kafka}
}

// try runs a command line, whose words are split at spaces. The error has the output.
func (c *cluster) try(line string) (string, error) {
	var errs bytes.Buffer
	command := exec.CommandContext(c.context(), *binary, strings.Fields(line)...)
	command.Dir, command.Env, command.Stderr = c.dir, c.environment(), &errs
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("cairn %s: %w\n%s%s", line, err, out, &errs)
	}
	return string(out), err
}

// run runs a command line, and repeats it while the cluster is not ready.
func (c *cluster) run(line string) (out string) {
	c.t.Helper()
	var err error
	c.eventually("the cluster is ready", func() error {
		out, err = c.try(line)
		exit, _ := errors.AsType[*exec.ExitError](err)
		return expect(exit == nil || exit.ExitCode() != 3, "%w", err)
	})
	c.must(err)
	return out
}

// fails runs a command line that must fail with a message.
func (c *cluster) fails(line, message string) {
	c.t.Helper()
	if out, err := c.try(line); err == nil || !strings.Contains(err.Error(), message) {
		c.t.Fatalf("cairn %s: want a failure with %q, got %v\n%s", line, message, err, out)
	}
}

type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.status, e.body) }

// get decodes the response of a route of /api/v1.
func get(ctx context.Context, n *box.Box, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/api/v1"+path, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return &statusError{response.StatusCode, string(body)}
	}
	return json.Unmarshal(body, into)
}

// leader waits until all replicas of a topic are in sync, and returns the leader of a partition.
func (c *cluster) leader(topic string, partition int32) (n *box.Box) {
	c.t.Helper()
	admin := kadm.NewClient(c.client())
	c.eventually("all replicas are in sync", func() error {
		topics, err := admin.ListTopics(c.context(), topic)
		if err != nil || len(topics[topic].Partitions) == 0 {
			return errors.Join(err, errors.New("no partitions"))
		}
		for _, p := range topics[topic].Partitions {
			if p.Leader < 1 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%+v", p)
			}
		}
		n = c.nodes[topics[topic].Partitions[partition].Leader-1]
		return nil
	})
	return n
}
