package encryption

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/metastore"
	"cairn/engine/control/restart"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/status"
)

// A conversion replaces a node with an empty one on the same machine:
//
//  1. convert checks that the others have all of the node's data, and asks for a safe restart.
//  2. commitConversion checks that again while the node stops. Only then may the machine erase anything.
//  3. The new node joins, and removePredecessor removes the old one, whose replicas are then re-created.

// votersMin keeps a quorum while one machine is offline.
const votersMin = 3

const (
	// checkTimeout allows for a new connection to the leader on a busy, slow machine.
	checkTimeout = 45 * time.Second
	recheckPause = time.Second
)

func (k *keeper) convert(ctx context.Context, q v1.EncryptionRequest) error {
	if k.own().Cipher != "" {
		return route.Errorf(http.StatusConflict, "already_encrypted", "this machine is already encrypted")
	}
	c, err := k.checkSpare(ctx, k.node)
	if err != nil {
		return err
	}
	secret, err := k.env.Cluster.Secret()
	if err != nil {
		return err
	}
	conversion := status.Conversion{Node: k.node, Secret: secret.Text(), RecoveryKey: q.RecoveryKey, TPM: q.TPM}
	for _, m := range c.Members {
		if m.Server != c.Server && votes(m) {
			conversion.Join = append(conversion.Join, m.Peer)
		}
	}
	commit, err := k.machine.Convert(conversion)
	if err == nil {
		k.conversion.Store(new(func() error {
			if now, _ := k.env.Cluster.LastSecret(); now != secret {
				return errors.New("the join secret has changed")
			}
			return commit()
		}))
	}
	return err
}

func (k *keeper) commitConversion(ctx context.Context) {
	commit := k.conversion.Load()
	if commit == nil {
		return
	}
	// The node stops for this purpose, so the check may take longer than a drain.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
	defer cancel()
	check := func() error {
		// Without a leader, nodes stop without the lock, and two of them could erase themselves together.
		if err := (&restart.Lock{NodeID: k.node, Store: metastore.New(k.env.Ensemble)}).Hold(ctx); err != nil {
			return fmt.Errorf("take the restart lock: %w", err)
		}
		_, err := k.checkSpare(ctx, k.node)
		return err
	}
	err := check()
	for err != nil && backoff.Sleep(ctx, recheckPause) { // a new leader may not have heard from all nodes yet
		err = check()
	}
	if err == nil {
		err = (*commit)()
	}
	if err != nil {
		k.env.Observer.Log.Error("this machine is not encrypted, and keeps its data: repeat `cairn machine encrypt`", "error", err)
	}
}

// checkSpare returns an error unless the cluster can lose a node with its disk. With 0, it only checks
// that the cluster is whole.
func (k *keeper) checkSpare(ctx context.Context, node int32) (ensemble.Cluster, error) {
	c, err := k.env.Cluster.AwaitStatus(ctx)
	if err == nil {
		err = checkMembers(c)
	}
	if err == nil {
		err = k.sync(ctx)
	}
	if err == nil && k.env.Broker != nil {
		err = checkReplicas(k.env.Broker.Catalog().Topics(), *k.members.Load(), node)
	}
	return c, err
}

func votes(m ensemble.ClusterMember) bool { return m.State == "leader" || m.State == "follower" }

func checkMembers(c ensemble.Cluster) error {
	if !c.Serving {
		return errors.New("the cluster has no quorum")
	}
	voters := 0
	for _, m := range c.Members {
		if m.State != "leaving" && !m.Alive {
			return fmt.Errorf("node %d is offline: start it or remove it first", m.Server)
		}
		if votes(m) {
			voters++
		}
	}
	if voters < votersMin {
		return fmt.Errorf("a conversion needs %d voters, and the cluster has %d: add machines, "+
			"or restore a backup onto new encrypted ones", votersMin, voters)
	}
	return nil
}

// checkReplicas ignores whether the node itself is in sync, because it leaves the ISRs when it stops.
func checkReplicas(topics iter.Seq[*catalog.Topic], members []int32, node int32) error {
	for t := range topics {
		for _, p := range t.Partitions {
			behind := func(id int32) bool {
				return id != node && (!slices.Contains(p.ISR, id) || !slices.Contains(members, id))
			}
			switch {
			case t.Deleting:
			case slices.Equal(p.Replicas, []int32{node}):
				return fmt.Errorf("node %d has the only replica of %s-%d: reassign that partition first", node, t.Name, p.Index)
			case len(p.Adding)+len(p.Removing) > 0 || slices.ContainsFunc(p.Replicas, behind):
				return fmt.Errorf("%s-%d is under-replicated or being reassigned: wait until it is in sync", t.Name, p.Index)
			}
		}
	}
	return nil
}

func (k *keeper) removePredecessor(ctx context.Context, r status.Roster) error {
	old := k.machine.Predecessor()
	if old == 0 {
		return nil
	}
	c, err := k.env.Cluster.AwaitStatus(ctx)
	alive := func(m ensemble.ClusterMember) bool { return m.Server == uint64(old) && m.Alive }
	if err != nil || slices.ContainsFunc(c.Members, alive) {
		return err
	}
	// A repetition revokes the node's key, if that step has failed.
	err = k.env.Cluster.Reconfigure(ctx, jute.ReconfigRequest{Leaving: strconv.Itoa(int(old)), CurConfigID: c.Version})
	if err != nil && slices.Contains(r.Members, old) {
		return err
	}
	lock := restart.Lock{NodeID: old, Store: metastore.New(k.env.Ensemble), CheckReady: func() error { return nil }}
	lock.Release(ctx) // the old node took it to stop
	k.env.Observer.Log.Info("removed the node that ran on this machine before its encryption", "node", old)
	return k.machine.ForgetPredecessor()
}
