//go:build site

package site

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

const (
	stormClients    = 300
	stormCPUPercent = 20
	memoryBytes     = 96 << 20
	backlogRecords  = 48 // of 256 KiB
	descriptorsMax  = 256
)

// keepsServing checks the whole site during a fault: ZooKeeper takes a write, every feed but the named
// ones gets a new round acknowledged, and those inputs pass the transforms, the uplink and the sink.
func (s *site) keepsServing(except ...string) {
	s.t.Helper()
	s.awaitZooKeeperWrite()
	s.advanceExcept(except)
	if s.services != nil {
		s.servicesKeepServing()
	}
	fast, raw := s.feeds["fast"].recent(), s.feeds["raw"].recent()
	clean := expectClean(s.awaitRecords(snapshot{"raw": raw, "copy": fast})["raw"])
	harness.Eventually(s.t, "records at the center and the webhook", func() error {
		center, err := s.read(s.remote, siteName+".", "clean", "fast")
		return errors.Join(err, allArrived(
			ledger.Hop{Name: "clean at the center", In: clean, Out: ledger.IDs(center["clean"])},
			ledger.Hop{Name: "fast at the center", In: fast, Out: ledger.IDs(center["fast"])},
			ledger.Hop{Name: "fast at the webhook", In: fast, Out: ledger.IDs(s.webhook.received()["fast"])},
		))
	})
}

func (s *site) awaitZooKeeperWrite() {
	s.t.Helper()
	harness.Eventually(s.t, "a ZooKeeper write", func() error {
		if _, err := s.lock.conn.Set(lockPath, nil, -1); err != nil {
			return err
		}
		return s.lock.held()
	})
}

func allArrived(hops ...ledger.Hop) error {
	for _, hop := range hops {
		if missing := hop.Compare().Missing; len(missing) > 0 {
			return fmt.Errorf("%s lacks %d records", hop.Name, len(missing))
		}
	}
	return nil
}

// shows returns an error unless a node has a finding. Unlike findings, it lets the nodes disagree.
func shows(n *harness.Node, code string) error {
	var r report
	err := n.API("GET", "/doctor", nil, &r)
	if err == nil && !slices.ContainsFunc(r.Findings, func(f ledger.Finding) bool { return f.Code == code }) {
		err = fmt.Errorf("node %d shows %v, and not %s", n.ID, r.problems(), code)
	}
	return err
}

// feedsOf returns the feeds that only one node can take.
func feedsOf(node int) []string {
	return map[int][]string{fileNode: {"logs"}, syslogNode: {"syslog"}}[node]
}

// hangDisk blocks the writes of one node until the others have taken over. The writes then complete.
func (s *site) hangDisk(st step) {
	if s.services != nil { // a subscriber has no timeout, so the node must serve or disconnect it
		s.movePanel(st.node)
	}
	s.disturb(step{}, func() {
		s.Nodes[st.node].Disk.Freeze()
		for _, n := range s.Nodes {
			harness.Eventually(s.t, "the stall", func() error { return shows(n, "disk-stalled") })
		}
		s.awaitNotification(st.subject(), "disk-stalled")
		s.keepsServing(feedsOf(st.node)...)
		s.Nodes[st.node].Disk.Thaw()
	})
}

// storm makes many devices log in at once on slow CPUs. That may delay records, but not repeat them.
func (s *site) storm(step) {
	s.underLoad(func() {
		for _, n := range s.Nodes {
			n.LimitCPU(stormCPUPercent)
			defer n.LimitCPU(0)
		}
		var served atomic.Int32
		var devices sync.WaitGroup
		defer devices.Wait()
		ctx, cancel := context.WithCancel(s.t.Context())
		defer cancel()
		for i := range stormClients {
			device, err := kgo.NewClient(s.KafkaOptions(kgo.SeedBrokers(s.Nodes[i%nodeCount].Kafka))...)
			harness.Must(s.t, err)
			devices.Go(func() {
				defer device.Close()
				for device.Ping(ctx) != nil && ctx.Err() == nil {
				}
				served.Add(1)
				<-ctx.Done()
			})
		}
		s.keepsServing()
		harness.Eventually(s.t, "the devices", func() error {
			if n := served.Load(); n < stormClients {
				return fmt.Errorf("%d of %d have logged in", n, stormClients)
			}
			return nil
		})
		for _, n := range s.Nodes { // the note stays for a minute
			s.risks = append(s.risks, ledger.Risk{Subject: fmt.Sprint("node/", n.ID), Code: "logins-delayed"})
		}
		if s.fewDescriptors { // the devices may exhaust that node's descriptors
			s.mayReport("syslog", "", "syslog-connections-refused", 0)
		}
	})
}

// limitMemory restarts the site with far less memory than --memory promises, and with a backlog.
func (s *site) limitMemory(step) {
	s.disturb(step{}, func() {
		s.whileDown("cloud", func() {
			s.burst("bulk", backlogRecords, s.newProducer("bulk").numbers(256<<10))
			s.Kill()
			for _, n := range s.Nodes {
				n.LimitMemory(memoryBytes)
			}
			s.Start()
		})
		s.keepsServing()
	})
	for _, n := range s.Nodes { // the audit has waited for the backlog
		if kills := n.OOMKills(); kills > 0 {
			s.t.Errorf("the kernel has killed %d processes of node %d", kills, n.ID)
		}
		n.LimitMemory(0)
	}
}

// limitDescriptors restarts a node with a low limit on open files, and lets idle clients take what
// they can. The limit stays until the node's next start.
func (s *site) limitDescriptors(st step) {
	n := s.Nodes[st.node]
	s.disturb(step{}, func() {
		n.LimitDescriptors(descriptorsMax)
		s.Restart(n)
		n.LimitDescriptors(0)
		s.fewDescriptors = true
		harness.Eventually(s.t, "all replicas", s.inSync)
		for range descriptorsMax {
			silent, err := net.Dial("tcp", n.Kafka)
			harness.Must(s.t, err)
			defer silent.Close()
		}
		s.keepsServing(feedsOf(st.node)...)
		// Silent connections get only a share of the descriptors, so authenticated clients take the rest.
		var clients []*kgo.Client
		defer func() {
			for _, idle := range clients {
				idle.Close()
			}
		}()
		exhaust := func() {
			for count := 0; shows(n, "limit-usage") != nil; count++ {
				if count == descriptorsMax {
					s.t.Fatal(shows(n, "limit-usage"))
				}
				idle, err := kgo.NewClient(s.KafkaOptions(kgo.SeedBrokers(n.Kafka), kgo.ConnIdleTimeout(2*harness.Timeout))...)
				harness.Must(s.t, err)
				clients = append(clients, idle)
				_ = idle.Ping(harness.Context(s.t)) // the node refuses it at the limit
			}
		}
		exhaust()
		s.awaitNotification(st.subject(), "limit-usage", exhaust) // the node closes the silent connections
		s.keepsServing(feedsOf(st.node)...)
		s.risks = append(s.risks, ledger.Risk{Subject: fmt.Sprint("node/", n.ID), Code: "logins-failing"})
	})
}
