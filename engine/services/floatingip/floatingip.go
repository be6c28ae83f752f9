// Package floatingip is the service that keeps one IP address on a working node, for clients that can
// be given only one address.
//
//  1. A node checks that it has the subnet and the privileges, and that no foreign machine answers
//     for the address. It then offers itself in the tree.
//  2. Every node computes the holder from the offers and the Kafka metadata (election.go).
//  3. The holder renews the address every second, and repeats gratuitous ARP.
//  4. A node gives the address up when another is the holder, or when it has lost the quorum.
//
// Two nodes may hold the address for a few seconds. That delays clients, and must never decide
// safety. The service has one goroutine, and none without the setting floating-ip.
package floatingip

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/servicekit/service"
	"cairn/platform/floating"
)

const (
	// This node cannot hold the floating address, or a machine outside the cluster uses that
	// address. Grade: bad.
	codeFailed doctor.Code = "floating-ip-failed"
	// Names the node that holds the floating address. It is ok while a node holds it, and bad after
	// a minute without one. Grade: note or bad.
	codeHolder doctor.Code = "floating-ip"
)

const (
	pollInterval  = 100 * time.Millisecond
	renewInterval = floating.Lifetime / 3
	// quorumGrace lets the holder keep the address through an election of the ensemble's leader.
	quorumGrace = 3 * time.Second
	// A new holder announces the address with this many renewals, which outlasts the previous holder.
	// Later it does so once in as many renewals.
	announcements = 10
	// The time between two probes for a foreign machine, and the time after a failure.
	probeInterval, probeRetry = time.Minute, 5 * time.Second
	writeTimeout              = time.Second
)

// keeper is the service's state. Its goroutine owns all fields but status.
type keeper struct {
	env    *service.Env
	store  *metastore.Store
	offers *metastore.Table
	own    candidate
	status atomic.Pointer[status] // never nil

	address  floating.Address // the zero value unless step 1 has succeeded
	problem  error
	renewals int // 0 unless this node holds the address
	// The monotonic times at which each task is due, and until which the quorum counts as present.
	checkAt, probeAt, renewAt, quorumUntil time.Duration
}

type status struct {
	holder  int32
	held    bool
	problem error
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	if !cfg.FloatingIP.IsValid() || env.Broker == nil {
		return service.Service{}, nil
	}
	k := &keeper{env: env, store: metastore.New(env.Ensemble), own: candidate{Node: cfg.NodeID, Address: cfg.FloatingIP}}
	k.own.MQTT = slices.ContainsFunc(cfg.MQTT.Listen, onAllInterfaces)
	k.status.Store(&status{})
	k.offers = k.store.Table(candidatesPath)
	if err := k.offers.Subscribe(nil); err != nil {
		return service.Service{}, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { k.run(ctx) })
	return service.Service{Metrics: k.writeMetrics, Findings: k.findings, Close: func() { cancel(); running.Wait() }}, nil
}

func (k *keeper) run(ctx context.Context) {
	select {
	case <-k.env.Ready:
	case <-ctx.Done():
		return
	}
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			k.step(k.env.Clock.Now().Mono)
		case <-ctx.Done():
			k.withdraw(nil)
			k.offer()
			return
		}
	}
}

func (k *keeper) step(now time.Duration) {
	// A node with a stalled disk still knows the leader, but would not learn of a new holder.
	quorum := k.env.Ensemble.Status().Leader != 0 && k.env.Ensemble.Serving()
	if quorum {
		k.quorumUntil = now + quorumGrace
	}
	if quorum && now >= k.checkAt {
		k.checkAt = now + renewInterval
		k.check(now)
		k.offer()
	}
	var holder int32
	if now < k.quorumUntil {
		holder = holderOf(readCandidates(k.offers, k.own.Address), k.env.Broker.Catalog())
	}
	switch {
	case holder != k.own.Node || !k.address.IP.IsValid():
		k.release()
	case now >= k.renewAt:
		k.renewAt = now + renewInterval
		if err := k.renew(quorum); err != nil {
			k.withdraw(err)
		}
	}
	if last := k.status.Swap(&status{holder, k.renewals > 0, k.problem}); k.problem != nil && fmt.Sprint(last.problem) != k.problem.Error() {
		k.env.Observer.Log.Warn("the floating address has a problem", "address", k.own.Address, "error", k.problem)
	}
}

// check is step 1. A foreign machine that appears later is reported, but does not get the address.
func (k *keeper) check(now time.Duration) {
	address, err := floating.Locate(k.own.Address)
	if err != nil || k.address.IP.IsValid() && address != k.address {
		k.withdraw(err)
		return
	}
	if now < k.probeAt {
		return
	}
	if address != k.address {
		macs := address.MACs()
		k.own.MACs = macs[:min(len(macs), macsMax)]
		err = address.Release() // tests the privilege, and removes what a crash has left
	}
	k.probeAt = now + probeRetry
	if k.problem = cmp.Or(err, k.probe(address)); k.problem == nil {
		k.address, k.probeAt = address, now+probeInterval
	}
}

func (k *keeper) probe(address floating.Address) error {
	known := func(mac string) bool {
		return slices.ContainsFunc(readCandidates(k.offers, address.IP), func(c candidate) bool { return slices.Contains(c.MACs, mac) })
	}
	other, err := address.Probe(known)
	if other != "" { // a new holder's ARP can arrive before its offer
		ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
		defer cancel()
		if k.store.Sync(ctx) == nil && known(other) {
			other, err = address.Probe(known)
		}
	}
	if other != "" {
		return fmt.Errorf("the machine %s uses it; choose an unused address outside the DHCP range", other)
	}
	return err
}

// offer brings this node's znode up to date.
func (k *keeper) offer() {
	k.own.Epoch = 0
	if b := k.env.Broker.Catalog().Broker(k.own.Node); b != nil && k.address.IP.IsValid() {
		k.own.Epoch = b.Epoch
	}
	key := strconv.Itoa(int(k.own.Node))
	data, _ := json.Marshal(k.own) // these types always encode
	if stored, exists := k.offers.Get(key); bytes.Equal(stored.Data, data) || !exists && k.own.Epoch == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	_ = k.store.Write(ctx, metastore.Upsert(candidatesPath+"/"+key, data)...) // the next check retries
}

// renew is step 3. Without a quorum it announces nothing, because there may be a new holder.
func (k *keeper) renew(quorum bool) error {
	if err := k.address.Hold(); err != nil {
		return err
	}
	if k.renewals++; k.renewals == 1 {
		k.env.Observer.Log.Info("holding the floating address", "address", k.address.IP, "interface", k.address.Interface)
	}
	if quorum && (k.renewals < announcements || k.renewals%announcements == 0) {
		return k.address.Announce()
	}
	return nil
}

// release resets the address's connections while that is still possible. Idle clients would otherwise
// notice the move only at their next keep-alive.
func (k *keeper) release() {
	if k.renewals == 0 {
		return
	}
	k.env.Listeners.Disconnect(k.address.IP)
	_ = k.address.Release() // after a failure, the address expires
	k.renewals, k.renewAt = 0, 0
	k.env.Observer.Log.Info("released the floating address", "address", k.address.IP)
}

// withdraw returns to step 1.
func (k *keeper) withdraw(problem error) {
	k.release()
	k.address, k.problem, k.probeAt = floating.Address{}, problem, k.env.Clock.Now().Mono+probeRetry
}

func (k *keeper) findings() []doctor.Finding {
	switch s := k.status.Load(); {
	case s.problem != nil:
		return []doctor.Finding{{Grade: doctor.Bad, Code: codeFailed, Text: fmt.Sprintf("floating address %s: %v", k.own.Address, s.problem)}}
	case s.holder == 0:
		return []doctor.Finding{{Grade: doctor.Note, Code: codeHolder, BadAfter: time.Minute, Text: fmt.Sprintf("no node is known to hold the floating address %s", k.own.Address)}}
	default:
		return []doctor.Finding{{Grade: doctor.Fine, Code: codeHolder, Text: fmt.Sprintf("node %d holds the floating address %s", s.holder, k.own.Address)}}
	}
}

func (k *keeper) writeMetrics(w io.Writer) {
	held := 0
	if k.status.Load().held {
		held = 1
	}
	_, _ = fmt.Fprintln(w, "cairn_floating_ip_held", held) // an error means that the client has disconnected
}
