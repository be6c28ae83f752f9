package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"cairn/engine/ensemble"
	"cairn/test/nodes/process"
)

// site is machines on one LAN: a bridge here, on which this program has an address too.
type site struct {
	cairn, dir string
	number     int // third part of the addresses: 198.20.number.machine
	secret     string
	machines   []*machine
	made       int // machines, those that were taken away too
}

// machine is a network namespace, and the node that runs there.
type machine struct {
	process.Process
	site    *site
	number  int
	host    int    // last part of its address
	network string // namespace
	bridge  string
	data    string
	flags   []string
	started time.Time
}

var sites atomic.Int32

// newSite makes a LAN.
func newSite(cairn, dir string) (*site, error) {
	s := &site{cairn: cairn, dir: dir, number: int(sites.Add(1)%250) + 1, secret: filepath.Join(dir, "secret")}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	out, err := exec.Command(cairn, "cluster", "secret", "new").Output()
	if err != nil {
		return nil, fmt.Errorf("make a secret: %w", err)
	}
	if err := os.WriteFile(s.secret, out, 0o600); err != nil {
		return nil, err
	}
	return s, s.ip(fmt.Sprintf("link set lo up\nlink add %s type bridge\nlink set %s up\naddr add 198.20.%d.254/24 dev %s\n", s.bridge(0), s.bridge(0), s.number, s.bridge(0)))
}

// bridge is the name of one of the LAN's switches.
func (s *site) bridge(n int) string { return fmt.Sprintf("sw%d-%d", s.number, n) }

func (s *site) ip(lines string) error { return command(lines, "ip", "-batch", "-") }

// add connects another machine to a switch.
func (s *site) add(bridge int, flags ...string) (*machine, error) {
	s.made++
	m := &machine{site: s, number: s.made, host: s.made, bridge: s.bridge(bridge), flags: flags}
	m.network = fmt.Sprintf("m%d-%d", s.number, m.number)
	m.data = filepath.Join(s.dir, fmt.Sprint("machine-", m.number))
	s.machines = append(s.machines, m)
	return m, errors.Join(
		s.ip(fmt.Sprintf("netns add %s\nlink add p%s type veth peer name eth0 netns %s\nlink set p%s master %s up\n", m.network, m.network, m.network, m.network, m.bridge)),
		m.ip(fmt.Sprintf("link set lo up\naddr add %s/24 dev eth0\nlink set eth0 up\n", m.address())))
}

func (m *machine) address() string { return fmt.Sprintf("198.20.%d.%d", m.site.number, m.host) }

// move gives the machine another address, as a router may.
func (m *machine) move() error { return m.settle(m.host + 100) }

// settle gives it that last part of its address.
func (m *machine) settle(host int) error {
	was := m.address()
	m.host = host
	return m.ip(fmt.Sprintf("addr del %s/24 dev eth0\naddr add %s/24 dev eth0\n", was, m.address()))
}

func (m *machine) ip(lines string) error { return command(lines, "ip", "-n", m.network, "-batch", "-") }

// inside is a command that runs on the machine.
func (m *machine) inside(args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", m.network}, args...)...)
}

// switchOn adds machines and starts their nodes.
func (s *site) switchOn(count int, flags ...string) error {
	for range count {
		m, err := s.add(0, flags...)
		if err == nil {
			err = m.on()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// begin adds machines that found a cluster, and waits until they have.
func (s *site) begin(ctx context.Context, count int) error {
	if err := s.switchOn(count, s.founds(count)...); err != nil {
		return err
	}
	_, err := whole(ctx, s.machines)
	return err
}

// loseMulticast has so many of a hundred multicast packets not arrive.
func (m *machine) loseMulticast(percent int) error {
	return command(fmt.Sprintf("table inet lossy {\n chain in {\n  type filter hook input priority 0; policy accept;\n"+
		"  meta pkttype multicast numgen random mod 100 < %d drop\n }\n}\n", percent), "ip", "netns", "exec", m.network, "nft", "-f", "-")
}

// on starts the node, and waits for nothing.
func (m *machine) on() error {
	m.started = time.Now()
	args := append([]string{"ip", "netns", "exec", m.network, m.site.cairn, "start", "--data", m.data, "--memory", "64MiB",
		"--lan", "--anonymous",
	}, m.flags...)
	return m.Start(m.data+".log", nil, args...)
}

// founds are the flags of a machine that founds a cluster with others.
func (s *site) founds(expect int) []string {
	return []string{"--secret-file", s.secret, "--expect", fmt.Sprint(expect)}
}

// off ends the node as a power cut does.
func (m *machine) off() { m.Kill() }

// remove takes a machine away for good.
func (s *site) remove(m *machine) error {
	m.off()
	s.machines = slices.DeleteFunc(s.machines, func(o *machine) bool { return o == m })
	return s.ip("netns del " + m.network + "\n")
}

// end switches the site off.
func (s *site) end() error {
	var names strings.Builder
	for _, m := range s.machines {
		m.off()
		fmt.Fprintf(&names, "netns del %s\n", m.network)
	}
	return s.ip(names.String() + "link del " + s.bridge(0) + "\n")
}

var web = &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// cluster is what the node says of its cluster.
func (m *machine) cluster() (c ensemble.Cluster, err error) {
	r, err := web.Get("http://" + m.address() + ":9600/cluster")
	if err != nil {
		return c, err
	}
	defer r.Body.Close()
	return c, json.NewDecoder(r.Body).Decode(&c)
}

// ready tells whether the node serves clients.
func (m *machine) ready() bool {
	r, err := web.Get("http://" + m.address() + ":9600/readyz")
	if err != nil {
		return false
	}
	defer r.Body.Close()
	return r.StatusCode == http.StatusOK
}

// whole waits until these machines are ready and members of one cluster, and returns how long that
// took from the last start of one of them.
func whole(ctx context.Context, machines []*machine) (time.Duration, error) {
	last := machines[0].started
	for _, m := range machines {
		if m.started.After(last) {
			last = m.started
		}
	}
	for {
		id, wrong := "", ""
		for _, m := range machines {
			c, err := m.cluster()
			switch {
			case err != nil:
				wrong = err.Error()
			case c.Problem != "":
				wrong = c.Problem
			case c.Ensemble == "" || len(c.Members) != len(machines) || !m.ready():
				wrong = fmt.Sprintf("it sees %d of %d members", len(c.Members), len(machines))
			case id != "" && c.Ensemble != id:
				return 0, fmt.Errorf("there are two clusters: %s and %s", id, c.Ensemble)
			default:
				id = c.Ensemble
				continue
			}
			wrong = m.network + ": " + wrong
			break
		}
		if wrong == "" {
			return time.Since(last), nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return 0, fmt.Errorf("%w: %s", context.Cause(ctx), wrong)
		}
	}
}

// command runs a command and reports what it says when it fails.
func command(input, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
