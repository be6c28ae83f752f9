//go:build events

package events

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// The outcomes of an append. Any other outcome is unknown, and describes the error.
const (
	accepted = "ok"
	refused  = "refused"
)

// producersPerClient is the number of idempotent producers of each client library.
const producersPerClient = 2

// writer is one producer, which appends one record at a time.
type writer struct {
	client string
	append func(ctx context.Context, key, id, after string) (outcome string)
}

// prepare installs the clients.
const prepare = "need javac openjdk-17-jdk-headless; kafka_jars; confluent_kafka"

func (c *cluster) startWriters(topic string) (all []writer) {
	classes, modules, _ := strings.Cut(harness.Download(c.t, prepare, "$kafka_classpath\n$confluent_kafka_path"), "\n")
	bootstrap := strings.Join(c.Brokers(), ",")
	all = c.startProgram("java", "java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=OFF", "-Dlog4j2.StatusLogger.level=OFF",
		"-cp", classes, "writers/Writer.java", bootstrap, topic)
	all = append(all, c.startProgram("librdkafka", "env", "PYTHONPATH="+modules, "python3", "writers/writer.py", bootstrap, topic)...)
	for range producersPerClient {
		client := c.client(kgo.ProducerLinger(0))
		all = append(all, writer{"franz-go", func(ctx context.Context, key, id, after string) string {
			headers := []kgo.RecordHeader{{Key: "cairn-id", Value: []byte(id)}, {Key: "cairn-after", Value: []byte(after)}}
			switch err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(id), Headers: headers}).FirstErr(); {
			case err == nil:
				return accepted
			case errors.Is(err, kerr.PolicyViolation):
				return refused
			default:
				return err.Error()
			}
		}})
	}
	return all
}

// startProgram starts a program of the directory writers. For each line "PRODUCER KEY ID AFTER" on its
// standard input, it appends a record whose value is the ID, and later prints "PRODUCER OUTCOME".
func (c *cluster) startProgram(client string, args ...string) (all []writer) {
	program := exec.Command(args[0], args[1:]...)
	program.Stderr, program.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := program.StdinPipe()
	harness.Must(c.t, err)
	out, err := program.StdoutPipe()
	harness.Must(c.t, err)
	harness.Must(c.t, program.Start())
	c.t.Cleanup(func() { _, _ = program.Process.Kill(), program.Wait() })
	outcomes := map[string]chan string{}
	for i := range producersPerClient {
		name, outcome := fmt.Sprint(i), make(chan string, 1)
		outcomes[name] = outcome
		all = append(all, writer{client, func(ctx context.Context, key, id, after string) string {
			if _, err := fmt.Fprintln(in, name, key, id, after); err != nil {
				return err.Error()
			}
			select {
			case o := <-outcome:
				return o
			case <-ctx.Done():
				return "no response"
			}
		}})
	}
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if name, outcome, _ := strings.Cut(lines.Text(), " "); outcomes[name] != nil {
				outcomes[name] <- outcome
			}
		}
	}()
	return all
}
