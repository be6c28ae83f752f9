package updates

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/backoff"
	"cairn/engine/control/metastore"
	"cairn/engine/control/rollout"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
)

const (
	pollInterval = 3 * time.Second
	// waitInterval is added while a machine reboots or is on trial. Each survey connects to all nodes.
	waitInterval = 10 * time.Second
	// retryMax is long, because each attempt may cost a login over a metered link.
	retryMax     = 2 * time.Minute
	probeRetries = 3
)

// permanent marks an error that ends the job.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// driver works on the current job while its node leads the ensemble.
type driver struct {
	*updates
	attempted, allOnline time.Duration   // see timers
	verified             map[string]bool // the files on this node's disk, by SHA-256
	discarded            bool            // a corrupt file was already fetched again
	probeFailures        int
	retryDelay           time.Duration
}

// run ends with the job. For a job that has ended, it only deletes the files.
func (d *driver) run(ctx context.Context) {
	for ctx.Err() == nil && metastore.New(d.env.Ensemble).Sync(ctx) != nil {
		backoff.Sleep(ctx, pollInterval)
	}
	if ctx.Err() != nil {
		return
	}
	if !d.Running() {
		d.files.keepOnly(nil)
		return
	}
	d.files.keepOnly(d.current.Load().Files)
	d.verified = map[string]bool{}
	for ctx.Err() == nil {
		d.env.WhileLeader(ctx, d.lead)
		backoff.Sleep(ctx, time.Second)
	}
}

func (d *driver) lead(ctx context.Context) {
	d.attempted, d.allOnline = d.env.Clock.Now().Mono, d.env.Clock.Now().Mono
	d.progress.Store(new(""))
	for ctx.Err() == nil {
		j := d.current.Load()
		err := d.step(ctx, j)
		if _, ok := errors.AsType[permanent](err); ok {
			err = d.end(ctx, j, fail(err))
		}
		d.retryDelay = min(max(2*d.retryDelay, pollInterval), retryMax)
		if err == nil {
			d.retryDelay = pollInterval
		} else {
			d.progress.Store(new("retrying after an error: " + err.Error()))
		}
		backoff.Sleep(ctx, d.retryDelay)
	}
}

func (d *driver) step(ctx context.Context, j *job) error {
	members, err := d.survey(ctx)
	if err != nil {
		return err
	}
	now := d.env.Clock.Now()
	if !slices.ContainsFunc(members, func(m member) bool { return !m.Alive }) {
		d.allOnline = now.Mono
	}
	next := j.decide(members, timers{now.Mono - d.attempted, now.Mono - d.allOnline})
	switch {
	case next.state != v1.UpdateRunning:
		return d.end(ctx, j, next)
	case next.install == nil:
		d.progress.Store(&next.text)
		backoff.Sleep(ctx, waitInterval)
		return nil
	}
	defer func() { d.attempted = d.env.Clock.Now().Mono }() // no node is late while none is updating
	if i := slices.IndexFunc(next.needed, func(f v1.UpdateFile) bool { return !d.verified[f.SHA256] }); i >= 0 {
		defer func() { d.allOnline += d.env.Clock.Now().Mono - now.Mono }()
		return d.obtain(ctx, j, next.needed[i], members) // that may take hours, so decide again
	}
	if d.awaitWindow(ctx) {
		d.allOnline += d.env.Clock.Now().Mono - now.Mono
		return nil
	}
	return d.install(ctx, j, next)
}

func (d *driver) awaitWindow(ctx context.Context) (waited bool) {
	for ; ctx.Err() == nil; waited = true {
		why := d.current.Load().closed(d.env.Clock.Now().Wall, d.env.Health.ClockSynchronised())
		if why == "" {
			return waited
		}
		d.progress.Store(&why)
		backoff.Sleep(ctx, pollInterval)
	}
	return true
}

func (d *driver) survey(ctx context.Context) (members []member, _ error) {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	cluster, err := d.env.Cluster.AwaitStatus(ctx)
	var nodes []int32
	for _, m := range cluster.Members {
		members, nodes = append(members, member{Node: rollout.NodeOf(m, cluster.Leader)}), append(nodes, int32(m.Server))
	}
	if err != nil || members == nil {
		return nil, errors.Join(errors.New("the cluster's nodes are unknown"), err)
	}
	for i, r := range host.QueryEach(nodes, func(node int32) (nodeState, error) { return d.stateOf(ctx, node) }) {
		m := &members[i]
		m.state = r.Value
		m.Alive = m.Alive && r.Err == nil
	}
	return members, nil
}

// obtain completes this node's copy of a file, or takes one step towards that.
func (d *driver) obtain(ctx context.Context, j *job, f v1.UpdateFile, members []member) error {
	have := d.files.sizes()[f.SHA256]
	best := slices.MaxFunc(members, func(a, b member) int { return int(a.state.Files[f.SHA256] - b.state.Files[f.SHA256]) })
	blob := slices.IndexFunc(j.Blobs, func(b order.Blob) bool { return b.SHA256 == f.SHA256 })
	switch {
	case have >= int64(f.Bytes):
		return d.verify(f)
	case best.state.Files[f.SHA256] > have && !d.discarded:
		d.progress.Store(new(fmt.Sprintf("copying version %s from node %d", f.Version, best.Number)))
		return d.files.extend(f, func(position int64, w io.Writer) error {
			return copyFrom(ctx, d.env.Host, best.Number, f.SHA256, position, w)
		})
	case blob < 0:
		return permanent{fmt.Errorf("no node that is online has an intact update file for %s: upload it again", f.Board)}
	}
	err := d.files.extend(f, func(position int64, w io.Writer) error {
		return offer.Find[service.Centre](d.env.Offers).Download(ctx, j.Blobs[blob], position, writerFunc(func(chunk []byte) (int, error) {
			position, d.retryDelay = position+int64(len(chunk)), 0
			d.progress.Store(new(fmt.Sprintf("downloading version %s: %d %%", f.Version, 100*position/int64(f.Bytes))))
			return w.Write(chunk)
		}))
	})
	if errors.Is(err, service.ErrBlobMissing) {
		return permanent{err}
	}
	return err
}

// verify fetches a corrupt file once more, because the fault may be a disk's.
func (d *driver) verify(f v1.UpdateFile) error {
	err := d.files.verify(f)
	d.verified[f.SHA256] = err == nil
	switch {
	case !errors.Is(err, errCorrupt):
		return err
	case d.discarded:
		return permanent{err}
	}
	d.discarded = true
	return d.files.remove(f.SHA256)
}

func (d *driver) install(ctx context.Context, j *job, next decision) error {
	node, f := next.install.Number, next.needed[0]
	if j.Serial != 0 {
		if err := d.awaitCentre(ctx, node); err != nil {
			return fmt.Errorf("no machine is updated while the centre is unreachable: %w", err)
		}
	}
	if err := d.amend(ctx, j, func(stored *job) error {
		if len(stored.Attempts) != len(j.Attempts) {
			return errors.New("another leader has begun an installation")
		}
		stored.Attempts = append(stored.Attempts, node)
		return nil
	}); err != nil {
		return err
	}
	d.progress.Store(&next.text)
	d.env.Observer.Log.Info("updating a node", "node", node, "version", f.Version)
	err := d.files.read(f.SHA256, 0, func(content io.Reader) error {
		if node == d.node {
			return d.machine.install(j.ID, content)
		}
		return installAt(ctx, d.env.Host, node, installRequest{j.ID, int64(f.Bytes)}, content)
	})
	if err != nil {
		return fmt.Errorf("update node %d: %w", node, err)
	}
	return nil
}

// awaitCentre matters because a machine requires the centre during its trial only if it could reach
// the centre before. A follower that keeps failing while the leader succeeds has no route to it.
func (d *driver) awaitCentre(ctx context.Context, node int32) error {
	if err := d.probe(ctx); err != nil || node == d.node {
		return err
	}
	err := d.env.Host.Query(ctx, node, probeQuery, nil, new(any))
	if err != nil && d.probeFailures < probeRetries {
		d.probeFailures++
		return fmt.Errorf("node %d: %w", node, err)
	}
	d.probeFailures = 0
	return nil
}

func (u *updates) probe(ctx context.Context) error {
	return offer.Find[service.Centre](u.env.Offers).Probe(ctx)
}

func (d *driver) end(ctx context.Context, j *job, last decision) error {
	d.env.Observer.Log.Info("the rolling upgrade ends", "state", last.state, "reason", last.text)
	return d.amend(ctx, j, func(stored *job) error {
		stored.State, stored.Cause = last.state, last.text
		return nil
	})
}

// amend changes the job unless it has ended or was replaced.
func (d *driver) amend(ctx context.Context, read *job, modify func(*job) error) error {
	return d.change(ctx, func(j *job) error {
		if j.ID != read.ID || j.State != v1.UpdateRunning {
			return errReplaced
		}
		return modify(j)
	})
}
