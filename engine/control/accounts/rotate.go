package accounts

import (
	"context"
	"errors"
	"fmt"

	"cairn/engine/auth/authority"
	"cairn/engine/control/doctor"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/kafka/catalog"
)

// Members tells a CA rotation about the nodes of the cluster.
type Members struct {
	// Offline lists the members that the leader cannot reach.
	Offline []uint64
	// Silent is not nil if a member is online, but does not respond.
	Silent error
	// Sites are the clusters that report to this one.
	Sites []Site
}

var (
	errNoCA      = errors.New("the cluster has no CA yet, so there is nothing to replace")
	errCAChanged = errors.New("another command changed the CA at the same time: check `cairn doctor`, and then try again")
)

// The temporary errors of RotateCA.
var (
	ErrNoQuorum       = errors.New("the CA was not changed, because the cluster has no quorum: start the offline nodes, and check `cairn cluster status`")
	ErrUnknownOutcome = errors.New("the request timed out, and the CA may still change: check `cairn cluster ca` when the cluster has a quorum")
)

// RotateCA takes one step of a CA rotation. Each step is a single write to the CA's znode, so an
// interrupted step has either taken full effect or none.
func (a *Accounts) RotateCA(ctx context.Context, q RotationRequest, survey func(context.Context) (Members, error)) (Rotation, error) {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	if err := a.CA.store.Sync(ctx); err != nil {
		if ctx.Err() != nil {
			return Rotation{}, ErrNoQuorum
		}
		return Rotation{}, fmt.Errorf("read the CA: %w", err)
	}
	members, err := survey(ctx)
	if err != nil {
		return Rotation{}, fmt.Errorf("check which nodes are online: %w", err)
	}
	before := a.CA.current.Load()
	if before == nil {
		return Rotation{}, errNoCA
	}
	after, result, err := planRotation(q, rotationFacts{
		ca: before.authority, users: a.Users.All(), offline: members.Offline, silent: members.Silent, sites: members.Sites,
	})
	if err != nil || !result.Changed {
		return result, err
	}
	if err = a.CA.replace(ctx, before, after); err != nil && ctx.Err() != nil {
		err = ErrUnknownOutcome
	}
	return result, err
}

// replace stores a new state of the CA unless the state has changed since before was loaded, and
// requests a new session key with it. It returns once this node uses the new state.
func (c *CA) replace(ctx context.Context, before *issuer, after *authority.Authority) error {
	text, err := after.Text()
	if err != nil {
		return err
	}
	// ErrBadVersion can also mean that an earlier attempt succeeded, so the stored state decides.
	write := jute.Op{Type: jute.OpSetData, Path: CAPath, Data: text, Version: before.version}
	err = c.store.WriteIdempotent(ctx, append(RequestSessionKeyOps(), write)...)
	if err != nil && !errors.Is(err, catalog.ErrBadVersion) {
		return fmt.Errorf("store the CA: %w", err)
	}
	now := before
	for ; now.version == before.version; now = c.current.Load() {
		select {
		case <-now.replaced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if err != nil && !sameCAs(now.authority, after) {
		return errCAChanged
	}
	return nil
}

// Overlap describes the overlap of a CA rotation, or returns nil if there is none.
func (a *Accounts) Overlap() *doctor.CAOverlap {
	ca := a.CA.Authority()
	if ca == nil || ca.Next() == nil {
		return nil
	}
	return &doctor.CAOverlap{Reissue: notReissued(a.Users.All(), ca.Next())}
}

// OverlapFacts is a health.FactSource that tells `cairn doctor` about an overlap.
func (a *Accounts) OverlapFacts() func(*doctor.Facts) {
	overlap := a.Overlap()
	return func(f *doctor.Facts) { f.CAOverlap = overlap }
}
