package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/test/budget"
	"cairn/test/image/disk"
	"cairn/test/image/machine"
)

const workMax = time.Minute // for all that clients do

// three switches machines on that were flashed alike. They found a cluster, in which clients log in
// and work.
func (s *suite) three(ctx context.Context, dir string) error {
	if err := s.measure(ctx, dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 4*time.Minute)
	defer cancel()
	settings, text, err := s.settings(ctx, dir, 3)
	if err != nil {
		return err
	}
	machines, err := s.machines(dir, 3, text)
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := together(ctx, machines); err != nil {
		return err
	}
	if err := budget.CheckTime("three machines are one cluster after the last kernel's start", youngest(machines), budget.BootOfThree(s.alone)); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, workMax)
	defer cancel()
	w, err := s.worker(ctx, dir, settings, text, machines[0])
	if err != nil {
		return err
	}
	for i, m := range machines {
		if err := w.records(ctx, m, i+1); err != nil {
			return fmt.Errorf("Kafka at machine %d: %w", i+1, err)
		}
	}
	if err := w.lock(ctx, machines); err != nil {
		return fmt.Errorf("ZooKeeper: %w", err)
	}
	fmt.Println("ok     clients log in, produce and consume at each machine, and take turns with a lock")
	return nil
}

// measure finds out how long one machine takes, where no part has done that before.
func (s *suite) measure(ctx context.Context, dir string) error {
	if s.alone > 0 {
		return nil
	}
	if err := s.amd64(ctx, filepath.Join(dir, "alone")); err != nil {
		return fmt.Errorf("one machine alone: %w", err)
	}
	return nil
}

// settings makes the file for the machines of a new cluster, and returns its text too.
func (s *suite) settings(ctx context.Context, dir string, count int) (file, text string, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", "", err
	}
	file = filepath.Join(dir, "cairn.toml")
	if _, err := s.command(ctx, "cairn-image", "config", "--machines", fmt.Sprint(count), file); err != nil {
		return "", "", err
	}
	b, err := os.ReadFile(file)
	return file, string(b), err
}

// machines are flashed alike, and off.
func (s *suite) machines(dir string, count int, settings string) ([]*machine.Machine, error) {
	image, err := s.flashed("amd64", dir, settings)
	if err != nil {
		return nil, err
	}
	var all []*machine.Machine
	for i := range count {
		m, err := machine.New(machine.Config{
			Board: "amd64", Memory: 256, Processors: 1, Disk: disk.New(image, diskSize), Dir: filepath.Join(dir, fmt.Sprint(i+1)), LAN: s.lan,
			More: []string{"-cpu", "Nehalem"}, // TLS would use AES-NI and AVX2, which QEMU emulates slowly
		})
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

func cut(machines []*machine.Machine) {
	for _, m := range machines {
		_ = m.Cut(nil) // the run is over
	}
}

// together switches all machines on, and waits until each serves.
func together(ctx context.Context, machines []*machine.Machine) error {
	for _, m := range machines {
		if err := m.On(); err != nil {
			return err
		}
	}
	for _, m := range machines {
		if err := serves(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// youngest is the time since the last kernel's start.
func youngest(machines []*machine.Machine) time.Duration {
	least := machines[0].Up()
	for _, m := range machines {
		least = min(least, m.Up())
	}
	return least
}

// command runs one of the programs that were built, and returns what it prints.
func (s *suite) command(ctx context.Context, name string, args ...string) ([]byte, error) {
	c := exec.CommandContext(ctx, filepath.Join(s.built, name), args...)
	var errs bytes.Buffer
	c.Stderr = &errs
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %q: %w: %s%s", name, args, err, out, errs.Bytes())
	}
	return out, nil
}

// worker is a client's user: it knows a password, and has a certificate.
type worker struct {
	password string
	tls      *tls.Config
}

const workerName = "worker"

// adminPassword is in the settings of a new cluster.
var adminPassword = regexp.MustCompile(`(?m)^password = "(.*)"`)

// worker makes the user with what people have at hand who flash machines: their settings.
func (s *suite) worker(ctx context.Context, dir, settings, text string, m *machine.Machine) (*worker, error) {
	found := adminPassword.FindStringSubmatch(text)
	if found == nil {
		return nil, errors.New("the settings have no password of an admin")
	}
	w := &worker{password: "a worker's password"}
	file := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(os.WriteFile(file("password"), []byte(w.password), 0o600), os.WriteFile(file("admin"), []byte(found[1]), 0o600))
	if err != nil {
		return nil, err
	}
	if _, err := s.command(ctx, "cairn", "user", "create", workerName, "--password-file", file("password"), "--secret-file", settings, "--save-ca", file("ca.pem")); err != nil {
		return nil, err
	}
	asAdmin := func(args ...string) error {
		_, err := s.command(ctx, "cairn", append(args, "--address", m.Address, "--ca", file("ca.pem"), "--user", "admin", "--password-file", file("admin"))...)
		return err
	}
	// The cluster makes its admin soon after it serves. Who tries too often before is kept waiting.
	for {
		err := asAdmin("user", "certificate", workerName, "--to", file("worker.pem"))
		if err == nil {
			break
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil, err
		}
	}
	if err := asAdmin("acl", "allow", workerName, "create", "write", "read", "--topic", "work-*"); err != nil {
		return nil, err
	}
	authority, err := os.ReadFile(file("ca.pem"))
	if err != nil {
		return nil, err
	}
	own, err := tls.LoadX509KeyPair(file("worker.pem"), file("worker.pem"))
	if err != nil {
		return nil, err
	}
	w.tls = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	if !w.tls.RootCAs.AppendCertsFromPEM(authority) {
		return nil, errors.New("the cluster's certificate is none")
	}
	return w, nil
}

// records has the worker log in at one machine, and read what it has written there.
func (w *worker) records(ctx context.Context, m *machine.Machine, number int) error {
	topic := fmt.Sprintf("work-%d", number)
	client, err := kgo.NewClient(kgo.SeedBrokers(m.Address+":9092"), kgo.DialTLSConfig(w.tls), kgo.SASL(scram.Auth{User: workerName, Pass: w.password}.AsSha256Mechanism()),
		kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 3, nil, topic); err != nil {
		return fmt.Errorf("create a topic with three replicas: %w", err)
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord(topic)).FirstErr(); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	fetched := client.PollRecords(ctx, 1)
	if err := fetched.Err(); err != nil {
		return fmt.Errorf("consume: %w", err)
	}
	if value := string(fetched.Records()[0].Value); value != topic {
		return fmt.Errorf("consumed %q, want %q", value, topic)
	}
	return nil
}

// lock has a client at each machine add to a number, one after the other: with a lock, none is lost.
func (w *worker) lock(ctx context.Context, machines []*machine.Machine) error {
	const turns = 5
	overTLS := func(network, address string, timeout time.Duration) (net.Conn, error) {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, address, w.tls)
	}
	open := zk.WorldACL(zk.PermAll)
	done := make(chan error, len(machines))
	var conns []*zk.Conn
	for _, m := range machines {
		conn, _, err := zk.Connect([]string{m.Address + ":2181"}, 20*time.Second, zk.WithDialer(overTLS), zk.WithLogInfo(false), zk.WithLogger(quiet{}))
		if err != nil {
			return err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	if _, err := conns[0].Create("/sum", []byte("0"), 0, open); err != nil {
		return err
	}
	for _, conn := range conns {
		go func() {
			lock := zk.NewLock(conn, "/lock", open)
			for range turns {
				if err := add(conn, lock); err != nil {
					done <- err
					return
				}
			}
			done <- nil
		}()
	}
	for range conns {
		select {
		case err := <-done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return fmt.Errorf("a lock is not given on: %w", ctx.Err())
		}
	}
	sum, _, err := conns[0].Get("/sum")
	if want := fmt.Sprint(turns * len(machines)); err == nil && string(sum) != want {
		err = fmt.Errorf("clients with a lock have counted to %s, want %s", sum, want)
	}
	return err
}

// add reads and writes without a look at the version: only the lock keeps others away.
func add(conn *zk.Conn, lock *zk.Lock) error {
	if err := lock.Lock(); err != nil {
		return err
	}
	if _, err := conn.Sync("/sum"); err != nil {
		return err
	}
	text, _, err := conn.Get("/sum")
	if err != nil {
		return err
	}
	var sum int
	if _, err := fmt.Sscan(string(text), &sum); err != nil {
		return err
	}
	if _, err := conn.Set("/sum", fmt.Append(nil, sum+1), -1); err != nil {
		return err
	}
	return lock.Unlock()
}

// quiet drops what the client says of its connections.
type quiet struct{}

func (quiet) Printf(string, ...any) {}
