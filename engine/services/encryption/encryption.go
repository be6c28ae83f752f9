// Package encryption is the service through which machines with the cairn image agree on the keys that
// unlock each other's data partitions. It also converts a plain machine, and reports locked ones.
//
// Each machine publishes a status.Enrolment in the tree, only after it has stored what that describes.
// It derives its own keys and slots from the enrolments and the membership. An eviction is therefore
// complete once no member's enrolment names the evicted node, however long a member stays offline, and
// no former member can unlock it (former.go).
//
// The package handles no private key. It writes nothing and starts no goroutine until a machine of the
// cluster is encrypted. Backups omit its state, which belongs to particular disks.
package encryption

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
	"cairn/platform/appliance/status"
)

const (
	machinesPath = znode.PathSecret + "/unlock"
	machinesMax  = 1024
	// interval is the time between two rounds, unless the enrolments or the members change.
	interval   = 15 * time.Second
	retryPause = 2 * time.Second
)

// keeper is the service on one node.
type keeper struct {
	node     int32
	floating netip.Addr
	env      *service.Env
	machine  *status.Encryption // nil unless the node runs the image
	machines *table.Table[status.Enrolment]
	exposed  *table.Table[secrets]
	changed  chan struct{}

	// These also work without a quorum.
	rows    atomic.Pointer[table.Rows]
	members atomic.Pointer[[]int32]
	locked  atomic.Pointer[[]int32]

	conversion atomic.Pointer[func() error] // commits the requested conversion
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	k := &keeper{
		node: cfg.NodeID, floating: cfg.FloatingIP, env: env, changed: make(chan struct{}, 1),
		machines: jsonTable[status.Enrolment](env, machinesPath, ""), exposed: jsonTable[secrets](env, exposedPath, "secrets"),
	}
	k.rows.Store(new(table.Rows))
	k.members.Store(new([]int32))
	k.locked.Store(new([]int32))
	if env.Appliance != nil {
		k.machine = env.Appliance.Encryption
	}
	ctx, cancel := context.WithCancel(context.Background())
	var once sync.Once
	var tasks sync.WaitGroup
	wake := func(needed bool) {
		if needed && k.machine != nil {
			once.Do(func() {
				tasks.Go(func() { k.run(ctx) })
				tasks.Go(func() { k.watchLocks(ctx) })
			})
		}
		select {
		case k.changed <- struct{}{}:
		default:
		}
	}
	stop := func() {
		once.Do(func() {})
		cancel()
		tasks.Wait()
	}
	if err := k.follow(wake); err != nil {
		stop()
		return service.Service{}, err
	}
	wake(k.own().Cipher != "")
	return service.Service{Routes: k.addRoutes, Findings: k.findings, Drain: k.commitConversion, Close: stop}, nil
}

func jsonTable[T any](env *service.Env, path, single string) *table.Table[T] {
	return &table.Table[T]{
		Ensemble: env.Ensemble, Path: path, Single: single, CountMax: machinesMax,
		Encode: table.EncodeJSON[T], Decode: table.DecodeJSON[T],
	}
}

func (k *keeper) follow(wake func(needed bool)) error {
	_, err := k.env.Ensemble.Subscribe(znode.PathConfig, func(b ensemble.Batch) {
		config, _ := metastore.ServersIn(b.Tree) // the ensemble wrote this text, so it is valid
		var members []int32
		for _, s := range config.Servers {
			members = append(members, int32(s.ID))
		}
		slices.Sort(members)
		k.members.Store(&members)
		wake(false)
	})
	if err == nil {
		_, err = k.machines.Follow(func(rows table.Rows) {
			k.rows.Store(&rows)
			wake(len(rows) > 0)
		})
	}
	return err
}

func (k *keeper) own() (e status.Enrolment) {
	if k.machine != nil {
		e = k.machine.Enrolment()
		e.Addresses = slices.DeleteFunc(e.Addresses, func(a netip.Addr) bool { return a == k.floating })
	}
	return e
}

// roster returns what this node last knew. It has no members on a standalone node.
func (k *keeper) roster() status.Roster {
	r := status.Roster{Members: *k.members.Load(), Machines: map[int32]status.Enrolment{}}
	for name, row := range *k.rows.Load() {
		node, badName := strconv.ParseInt(name, 10, 32)
		if e, err := k.machines.Decode(name, row.Data); err == nil && badName == nil {
			r.Machines[int32(node)] = e
		}
	}
	return r
}

// sync makes the roster include every change that a quorum has committed.
func (k *keeper) sync(ctx context.Context) error {
	if !k.env.Ensemble.Status().Serving { // or the waiting reads would pile up
		return ensemble.ErrNoQuorum
	}
	store := metastore.New(k.env.Ensemble)
	if err := store.Sync(ctx); err != nil {
		return err
	}
	return store.View(func(*znode.Tree) {}) // subscribers get a change before the tree is unlocked
}

func (k *keeper) run(ctx context.Context) {
	for ctx.Err() == nil {
		pause := interval
		if err := k.round(ctx); err != nil {
			k.env.Observer.Log.Debug("cannot update the unlock keys yet", "error", err) // the findings show what lasts
			pause = retryPause
		}
		select {
		case <-ctx.Done():
		case <-k.changed:
		case <-time.After(pause):
		}
	}
}

// round brings this machine's keys up to date, and publishes the result.
func (k *keeper) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := k.sync(ctx); err != nil {
		return err
	}
	r := k.roster()
	if !slices.Contains(r.Members, k.node) {
		return nil
	}
	if err := k.machine.Enrol(k.node, r); err != nil {
		return err
	}
	change := table.Change[status.Enrolment]{Put: map[string]status.Enrolment{strconv.Itoa(int(k.node)): k.own()}}
	err := k.machines.Update(ctx, func(table.Rows) (table.Change[status.Enrolment], error) {
		change.Delete = nil
		now := k.roster()
		for node := range now.Machines {
			if !slices.Contains(now.Members, node) && !sharesKeys(now, node) {
				change.Delete = append(change.Delete, strconv.Itoa(int(node)))
			}
		}
		return change, nil
	})
	if err = errors.Join(err, k.noteExposure(ctx, r)); err != nil {
		return err
	}
	return k.removePredecessor(ctx, r)
}
