package box

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"
	"time"

	"cairn/platform/loopback"
	"cairn/test/nodes/process"
)

// pollPause is the time between two looks at a box that is starting. It bounds how precisely a
// start is measured.
const pollPause = 2 * time.Millisecond

// Config says what to run.
type Config struct {
	Binary string   // cairn's binary
	Data   string   // its data directory; made by cairn if missing
	Log    string   // file that gets its output, appended over restarts
	Prefix []string // command that runs cairn (strace and its flags); empty: none
	Flags  []string // further flags of `cairn start`
}

// Node is one cairn process, or the place where it was.
type Node struct {
	Kafka     string // host:port, the same over restarts
	ZooKeeper string
	HTTP      string

	cfg     Config
	process process.Process
}

// New picks three free loopback ports and starts nothing.
func New(cfg Config) (*Node, error) {
	b := &Node{cfg: cfg}
	for _, address := range []*string{&b.Kafka, &b.ZooKeeper, &b.HTTP} {
		free, err := loopback.Address()
		if err != nil {
			return nil, err
		}
		*address = free
	}
	return b, nil
}

// Use has the next Spawn start another build of cairn.
func (b *Node) Use(binary string) { b.cfg.Binary = binary }

// AddFlags gives the next Spawn further flags.
func (b *Node) AddFlags(flags ...string) { b.cfg.Flags = append(b.cfg.Flags, flags...) }

// Data is the box's data directory.
func (b *Node) Data() string { return b.cfg.Data }

// Spawn starts the process and does not wait for it to serve.
func (b *Node) Spawn() error {
	args := append([]string{}, b.cfg.Prefix...)
	args = append(args, b.cfg.Binary, "start", "--data", b.cfg.Data,
		"--kafka-listen", b.Kafka, "--zookeeper-listen", b.ZooKeeper, "--http-listen", b.HTTP)
	return b.process.Start(b.cfg.Log, nil, append(args, b.cfg.Flags...)...)
}

// Start spawns the process and waits until it is ready.
func (b *Node) Start(ctx context.Context) error {
	if err := b.Spawn(); err != nil {
		return err
	}
	return b.Ready(ctx)
}

// Ready waits until /readyz answers 200. It fails when ctx ends or the process does.
func (b *Node) Ready(ctx context.Context) error {
	for {
		if Ready(b.HTTP) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the box is not ready: %w (see %s)", ctx.Err(), b.cfg.Log)
		case <-b.process.Ended():
			return fmt.Errorf("the box ended while starting: %w", b.process.Exit())
		case <-time.After(pollPause):
		}
	}
}

var client = &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// Ready reports whether /readyz of an HTTP port answers 200.
func Ready(address string) bool {
	response, err := client.Get("http://" + address + "/readyz")
	if err != nil {
		return false
	}
	_, _ = io.Copy(io.Discard, response.Body)
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Get returns the body of a page of the box's HTTP port.
func (b *Node) Get(path string) ([]byte, error) {
	response, err := client.Get("http://" + b.HTTP + path)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return io.ReadAll(response.Body)
}

// PID is the process that Spawn has started: cairn's, or the Prefix's.
func (b *Node) PID() int { return b.process.PID() }

// Running says whether the process is there.
func (b *Node) Running() bool { return b.process.Running() }

// Kill ends the process as a power cut would end it, save for what the kernel has cached, and waits
// for its end.
func (b *Node) Kill() { b.process.Kill() }

// KillTraced is Kill for a box below strace, which is its Prefix and ends with it. Killing strace
// first would leave the box running.
func (b *Node) KillTraced() {
	if !b.Running() {
		return
	}
	if child, ok := process.ChildOf(b.PID()); ok {
		_ = syscall.Kill(child, syscall.SIGKILL)
		return
	}
	b.Kill()
}

// Stop asks the process to end (SIGTERM) and waits. A process that does not end in time is killed
// and reported.
func (b *Node) Stop(timeout time.Duration) error {
	if !b.Running() {
		return errors.New("the box ended by itself")
	}
	return b.StopProcess(b.PID(), timeout)
}

// StopProcess is Stop for a box under a Prefix, whose own id is pid.
func (b *Node) StopProcess(pid int, timeout time.Duration) error {
	if err := b.process.Stop(pid, timeout); err != nil {
		return fmt.Errorf("stop the box: %w", err)
	}
	return nil
}
