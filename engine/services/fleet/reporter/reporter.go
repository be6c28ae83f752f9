// Package reporter sends a site's reports to its centre. The ensemble's leader reports for the
// cluster. Without a quorum, each node reports for itself. After each report, it checks for orders.
//
// A report is made when it is sent, and is never stored: an uplink would stop without a quorum, with
// a full disk and at its monthly limit, and would then replay outdated reports.
//
// A Reporter has goroutines only while the cluster has a link.
package reporter

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/backoff"
	"cairn/engine/base/feature"
	"cairn/engine/ensemble"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/centreclient"
	"cairn/engine/services/fleet/link"
	"cairn/engine/services/fleet/orders"
)

const (
	// roleCheckInterval is the longest time until a new leader reports.
	roleCheckInterval = 5 * time.Second
	startGrace        = 30 * time.Second
	// nonceLimit gives five digits. Each byte of a report costs a site 22 kB a month.
	nonceLimit = 1 << 25
	// sendTimeout ends an attempt that a centre keeps alive by responding slowly.
	sendTimeout = 3 * time.Minute
)

// Reporter is one node's part in reporting. It is safe for concurrent use.
type Reporter struct {
	node        int32
	env         *service.Env
	unsubscribe func()
	started     chan struct{}
	orders      *orders.Runner
	nonce       uint64 // of FleetReport.Sender
	running     sync.WaitGroup
	reporting   sync.Mutex // held by a session's goroutine, so that the next begins after it has ended

	session      atomic.Pointer[session] // nil without a link; only follow writes it
	centreID     atomic.Pointer[string]  // as of this node's last report
	networkBytes atomic.Int64
	reachedUntil atomic.Int64 // a monotonic time; see ProbeUnlessRecent
	sent, failed atomic.Int64
}

// session is one version of the settings.
type session struct {
	zxid       int64
	paused     bool // by a restore; nothing is sent, and no order is read
	values     map[string]string
	unreadable error
	cancel     context.CancelFunc
	outcome    atomic.Pointer[outcome] // nil while this node does not report
}

// outcome is the result of a session's attempts so far.
type outcome struct {
	sentMs       *api.Int64
	failure      string
	failingSince time.Duration
}

// Open follows the link's settings.
func Open(cfg service.Config, env *service.Env, store *table.Settings) (_ *Reporter, err error) {
	r := &Reporter{node: cfg.NodeID, env: env, started: make(chan struct{}), nonce: rand.Uint64N(nonceLimit)}
	if r.orders, err = orders.Open(cfg, env, store, r); err != nil {
		return nil, err
	}
	env.Host.Handle(link.StatusQuery, host.Decoded(func(zxid int64) (any, error) { return r.localStatus(zxid), nil }))
	r.centreID.Store(new(""))
	env.Host.Handle(centreIDQuery, host.Decoded(func(struct{}) (any, error) { return r.centreID.Load(), nil }))
	r.unsubscribe, err = store.Follow(r.follow)
	return r, err
}

// Start implements service.Service.Start.
func (r *Reporter) Start() { close(r.started) }

// Close stops the reports.
func (r *Reporter) Close() {
	r.unsubscribe()
	if s := r.session.Load(); s != nil {
		s.cancel()
	}
	r.running.Wait()
	r.orders.Close()
}

// follow runs under the ensemble's lock. It keeps the settings, because the tree cannot be read
// without a quorum.
func (r *Reporter) follow(rows table.Rows) {
	row, linked := rows[""]
	r.env.Shutdowns.Use("fleet", linked)
	if old := r.session.Load(); old != nil {
		if old.zxid == row.Stat.Mzxid && old.paused == row.Paused {
			return
		}
		old.cancel()
	}
	if !linked {
		r.session.Store(nil)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &session{zxid: row.Stat.Mzxid, paused: row.Paused, cancel: cancel}
	s.values, s.unreadable = table.DecodeJSON[map[string]string]("", row.Data)
	r.session.Store(s)
	if s.paused {
		return
	}
	r.running.Go(func() {
		select {
		case <-r.started:
			r.run(ctx, s)
		case <-ctx.Done():
		}
	})
}

func (s *session) config() (settings.Config, error) {
	if s.unreadable != nil {
		return settings.Config{}, s.unreadable
	}
	return link.Type().ParseStored(s.values)
}

func (r *Reporter) run(ctx context.Context, s *session) {
	config, err := s.config()
	if err != nil {
		r.record(s, fmt.Sprintf("this release cannot use the link's settings: %v", err))
		return
	}
	select { // a node that starts is not a problem, unless it takes too long
	case <-r.env.Ready:
	case <-time.After(min(startGrace, fleet.MissedMax*config.Duration("interval"))):
	case <-ctx.Done():
	}
	r.reporting.Lock()
	defer r.reporting.Unlock()
	client, plan := r.clientOf(config), schedule{interval: config.Duration("interval")}
	defer client.Close()
	defer r.orders.Forget()
	for ctx.Err() == nil {
		status, now := r.env.Ensemble.Status(), r.env.Clock.Now().Mono
		switch {
		case plan.due(roleOf(&status), now):
			report := r.report(ctx, s, config, status.Term, plan.role == leader)
			plan.attempted(r.send(ctx, s, config, client, report), now, rand.Float64())
		case plan.role == follower:
			client.Close()
			client.Rewind()
			r.orders.Forget()
			s.outcome.Store(nil)
			backoff.Sleep(ctx, min(roleCheckInterval, plan.interval))
		default:
			backoff.Sleep(ctx, min(roleCheckInterval, plan.next-now))
			if r.orders.Changed() {
				plan.hurry()
			}
		}
	}
}

func roleOf(s *ensemble.Status) role {
	switch {
	case !s.Serving:
		return leaderless
	case s.Leader == s.NodeID:
		return leader
	}
	return follower
}

func (r *Reporter) report(ctx context.Context, s *session, config settings.Config, term uint64, quorum bool) []byte {
	states, serial := r.orders.Describe()              // first, so that no finding is older than an order's state
	restarting := r.env.Shutdowns.Within(restartGrace) // nodes may return or stop during the collection
	report := collect(ctx, r.env, s.values)
	demoteRestarts(&report, append(restarting, r.env.Shutdowns.Within(restartGrace)...))
	report.Node, report.Quorum, report.IntervalSeconds = r.node, quorum, int32(config.Duration("interval")/time.Second)
	report.SilenceSeconds = int32(config.Duration(fleet.SilenceSetting) / time.Second)
	report.Sender = strconv.FormatUint(r.nonce+term, 36)
	if config.Has(order.KeysSetting) {
		report.ClusterID, report.Orders, report.OrderSerial = r.orders.ClusterID(), states, new(api.Int64(serial))
		report.OrderVersion = order.Version
	}
	if r.env.Require(feature.EncryptedModels, feature.KnownNodes) == nil {
		report.OrderVersion = max(order.VersionEncryptedModels, fleet.VersionTrustPartial)
	}
	return fleet.Encode(report)
}

func (r *Reporter) send(ctx context.Context, s *session, config settings.Config, client *centreclient.Client, report []byte) (succeeded bool) {
	limited, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err := client.Report(limited, report)
	r.centreID.Store(new(client.ClusterID()))
	if err == nil {
		r.record(s, "")
		r.orders.Poll(limited, config, client)
	} else if ctx.Err() == nil {
		r.record(s, err.Error())
	}
	return err == nil
}

// record publishes the result of an attempt. It logs only changes, since a log may be on flash.
func (r *Reporter) record(s *session, failure string) {
	now, o := r.env.Clock.Now(), outcome{}
	if last := s.outcome.Load(); last != nil {
		o = *last
	}
	switch {
	case failure != "" && o.failure == "":
		o.failingSince = now.Mono
		r.env.Observer.Log.Warn("cannot report to the fleet's centre; retrying", "error", failure)
	case failure == "" && o.failure != "":
		r.env.Observer.Log.Info("reports reach the fleet's centre again")
	}
	if o.failure = failure; failure == "" {
		o.sentMs = new(api.Int64(now.UnixMilli()))
		r.sent.Add(1)
	} else {
		r.failed.Add(1)
	}
	s.outcome.Store(&o)
}
