package boxes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"cairn/test/nodes/fleet"
	"cairn/test/nodes/process"
)

const (
	// WholeMax is how long it may take until all boxes serve, after a start or a heal.
	WholeMax = 30 * time.Second
	// PollPause is between two looks at something that is awaited.
	PollPause   = 5 * time.Millisecond
	wordTimeout = time.Second
	stopMax     = 15 * time.Second
)

// Cluster is the three processes. The main goroutine owns it.
type Cluster struct {
	Network *Network
	// Flags are given to a box's `cairn start` beside its zoo.cfg; nil for none.
	Flags   func(nodeID int) []string
	binary  string
	dir     string
	process [Count + 1]process.Process
}

// NewCluster writes the boxes' configurations into dir and starts nothing.
func NewCluster(network *Network, binary, dir string) (*Cluster, error) {
	c := &Cluster{Network: network, binary: binary, dir: dir}
	for nodeID := 1; nodeID <= Count; nodeID++ {
		data := c.Data(nodeID)
		if err := os.MkdirAll(data, 0o755); err != nil {
			return nil, err
		}
		// All sessions may come to one box, and all from one address.
		text := fmt.Sprintf("dataDir=%s\nclientPort=2181\ntickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\n4lw.commands.whitelist=*\n", data)
		for other := 1; other <= Count; other++ {
			text += fmt.Sprintf("server.%d=%s:2888:3888\n", other, network.PeerAddress(other))
		}
		if err := os.WriteFile(filepath.Join(data, "zoo.cfg"), []byte(text), 0o644); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(data, "myid"), fmt.Appendf(nil, "%d\n", nodeID), 0o644); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Data is a box's dataDir: what cairn keeps is below it.
func (c *Cluster) Data(nodeID int) string { return filepath.Join(c.dir, fmt.Sprintf("box%d", nodeID)) }

// Address is where clients find a box.
func (c *Cluster) Address(nodeID int) string { return c.Network.ClientAddress(nodeID) + ":2181" }

// Log is the file with a box's output.
func (c *Cluster) Log(nodeID int) string {
	return filepath.Join(c.dir, fmt.Sprintf("box%d.log", nodeID))
}

// Start starts a box's process and does not wait for it to serve.
func (c *Cluster) Start(nodeID int) error {
	args := []string{"ip", "netns", "exec", c.Network.Namespace(nodeID), c.binary, "start", "--zoo-cfg", filepath.Join(c.Data(nodeID), "zoo.cfg")}
	if c.Flags != nil {
		args = append(args, c.Flags(nodeID)...)
	}
	return c.process[nodeID].Start(c.Log(nodeID), nil, args...)
}

// Kill ends boxes with SIGKILL at the same instant and waits for their end.
func (c *Cluster) Kill(nodes ...int) {
	for _, nodeID := range nodes {
		_ = c.process[nodeID].Signal(syscall.SIGKILL) // it may have ended
	}
	for _, nodeID := range nodes {
		c.process[nodeID].Forget()
	}
}

// Ended reports whether a box that was started has ended by itself.
func (c *Cluster) Ended(nodeID int) bool {
	return c.process[nodeID].Started() && !c.process[nodeID].Running()
}

// PID is the id of a box's process, 0 when it was not started. Its mount namespace is its own.
func (c *Cluster) PID(nodeID int) int {
	if c.process[nodeID].Started() {
		return c.process[nodeID].PID()
	}
	return 0
}

// Halt stops a box's process (SIGSTOP) and Resume lets it go on.
func (c *Cluster) Halt(nodeID int) error { return c.process[nodeID].Signal(syscall.SIGSTOP) }

// Resume is the end of Halt.
func (c *Cluster) Resume(nodeID int) error { return c.process[nodeID].Signal(syscall.SIGCONT) }

// Crashed names a box whose process ended by itself.
func (c *Cluster) Crashed() error {
	for nodeID := 1; nodeID <= Count; nodeID++ {
		if c.Ended(nodeID) {
			return fmt.Errorf("box %d ended by itself: %v; its log is %s", nodeID, c.process[nodeID].Exit(), c.Log(nodeID))
		}
	}
	return nil
}

// Close asks all processes to end, and kills those that do not. It names those, and those that
// ended with a failure.
func (c *Cluster) Close() error {
	for nodeID := 1; nodeID <= Count; nodeID++ {
		_ = c.process[nodeID].Signal(syscall.SIGTERM) // it may have ended
		_ = c.process[nodeID].Signal(syscall.SIGCONT)
	}
	var failures []error
	deadline := time.After(stopMax)
	for nodeID := 1; nodeID <= Count; nodeID++ {
		p := &c.process[nodeID]
		if !p.Started() {
			continue
		}
		select {
		case <-p.Ended():
			if p.Exit() != nil {
				failures = append(failures, fmt.Errorf("box %d ended with %w", nodeID, p.Exit()))
			}
		case <-deadline:
			failures = append(failures, fmt.Errorf("box %d has not ended %v after SIGTERM", nodeID, stopMax))
		}
		c.Kill(nodeID)
	}
	return errors.Join(failures...)
}

// Leader is the box that says that it leads, 0 when none does. Where two do, after a fault, the
// caller asks again.
func (c *Cluster) Leader() int {
	leader := 0
	for nodeID := 1; nodeID <= Count; nodeID++ {
		if fleet.Mode(c.Address(nodeID), wordTimeout) == "leader" {
			if leader != 0 {
				return 0
			}
			leader = nodeID
		}
	}
	return leader
}

// Whole waits until one box leads and the others follow it.
func (c *Cluster) Whole(ctx context.Context) (leader int, err error) {
	ctx, cancel := context.WithTimeout(ctx, WholeMax)
	defer cancel()
	for {
		modes := map[string]int{}
		for nodeID := 1; nodeID <= Count; nodeID++ {
			m := fleet.Mode(c.Address(nodeID), wordTimeout)
			modes[m]++
			if m == "leader" {
				leader = nodeID
			}
		}
		if modes["leader"] == 1 && modes["follower"] == Count-1 {
			return leader, nil
		}
		if err := c.Crashed(); err != nil {
			return 0, err
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("the boxes are not one ensemble after %v: %v", WholeMax, modes)
		case <-time.After(PollPause):
		}
	}
}
