// Package updates is the service that performs rolling upgrades of machines with the cairn image, for
// `cairn cluster update`, the console and a fleet's orders.
//
//  1. A request or an order stores a job in the tree (job.go).
//  2. The ensemble's leader gets each file onto its data disk: from a node that has it, and for an
//     order from the centre (files.go). Installing empties a machine's fallback slot, so it must not
//     depend on the WAN.
//  3. The leader asks each machine for its state, and package rollout chooses the next (plan.go).
//  4. The leader records the attempt, and streams the file to that machine (machine.go).
//
// A new leader continues from the job and the machines' states. The service has a goroutine only
// while a job runs, and must never undo a node's finished update.
package updates

import (
	"context"
	"encoding/json"
	"path"
	"sync"
	"sync/atomic"

	v1 "cairn/engine/api"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
)

// A rolling upgrade of the image is in progress, or has stopped before all nodes had the new version.
// Grade: note or bad.
const codeUnfinished doctor.Code = "update-unfinished"

type updates struct {
	node    int32
	env     *service.Env
	store   *table.Table[job]
	files   files
	machine machine

	current  atomic.Pointer[job]    // never nil; only follow writes it
	cancel   context.CancelFunc     // ends the driver of current; only follow uses it
	progress atomic.Pointer[string] // what this node's driver is doing
	running  sync.WaitGroup
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	u := &updates{node: cfg.NodeID, env: env, store: newStore(env), files: files{env.FS, path.Join(cfg.Data, "updates")}, cancel: func() {}}
	u.machine = machine{log: env.Observer.Log, do: env.Appliance, files: u.files}
	u.current.Store(&job{State: v1.UpdateNone})
	u.progress.Store(new(""))
	env.Host.Handle(stateQuery, func(json.RawMessage) (any, error) { return u.ownState(), nil })
	if env.Appliance != nil {
		env.Host.Handle(probeQuery, func(json.RawMessage) (any, error) { return nil, u.probe(env.Host.Context()) })
		env.Host.Handle(progressQuery, func(json.RawMessage) (any, error) { return u.progress.Load(), nil })
		env.Host.Accept(copyStream, u.files.serveCopy)
		env.Host.Accept(installStream, u.machine.serveInstall)
	}
	unsubscribe, err := u.store.Follow(u.follow)
	return service.Service{Routes: u.addRoutes, Findings: u.findings, Offers: offer.Set{service.Updates(u)}, Close: func() {
		unsubscribe()
		u.running.Wait()
		u.machine.awaitInstall()
	}}, err
}

// follow runs under the ensemble's lock.
func (u *updates) follow(rows table.Rows) {
	next, err := table.DecodeJSON[job]("", rows[""].Data)
	if err != nil {
		return // there is no job
	}
	if last := u.current.Swap(&next); last.ID == next.ID && last.State == next.State {
		return
	}
	u.cancel()
	ctx, cancel := context.WithCancel(u.env.Host.Context())
	u.cancel = cancel
	u.running.Go(func() {
		select {
		case <-u.env.Ready: // earlier jobs may come from a replay of the log
			(&driver{updates: u}).run(ctx)
		case <-ctx.Done():
		}
	})
}

// Running implements service.Updates.
func (u *updates) Running() bool { return u.current.Load().State == v1.UpdateRunning }

func (u *updates) findings() []doctor.Finding {
	j := u.current.Load()
	f := doctor.Finding{Grade: doctor.Note, Code: codeUnfinished, Subject: "cluster", Text: "the update to version " + j.version()}
	switch {
	case j.State == v1.UpdateRunning:
		f.Text += " is in progress; `cairn cluster update --cancel` stops it"
	case j.failed() && j.Serial == 0: // an order has a finding of its own
		f.BadAfter = doctor.Deliberate
		f.Text += " has stopped: " + j.Cause + "; update again, or dismiss this with `cairn cluster update --cancel`"
	default:
		return nil
	}
	return []doctor.Finding{f}
}
