package security

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/backoff"
	"cairn/engine/control/cluster"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// Enabling is a request to set the security policy. The zero value requires authentication, TLS
// and ACLs, provided that no known client would be refused.
type Enabling struct {
	NoAuthentication bool `json:"no_authentication,omitempty"`
	NoTLS            bool `json:"no_tls,omitempty"`
	NoACLs           bool `json:"no_acls,omitempty"`
	// Transition starts a transition period, in which the new requirements refuse no client.
	Transition bool `json:"transition,omitempty"`
	// OpenNodePort is policy.Policy.OpenNodePort.
	OpenNodePort bool `json:"open_node_port,omitempty"`
	// DryRun only checks the change. Force makes the change even if clients would be refused.
	DryRun bool `json:"dry_run,omitempty"`
	Force  bool `json:"force,omitempty"`
}

// Change is the result of a request to set or disable the security policy.
type Change struct {
	// Policy is the requested policy. Applied says whether the cluster has that policy now.
	Policy  policy.Policy `json:"policy"`
	Applied bool          `json:"applied"`
	// Unchanged means that the cluster already had that policy.
	Unchanged bool `json:"unchanged,omitempty"`
	// Refused lists the clients that the policy refuses, or will refuse after the transition period.
	// Omitted is the number of further such clients.
	Refused []Refused `json:"refused"`
	Omitted int       `json:"omitted,omitempty"`
	// Offline lists the nodes that will adopt the policy when they return. Their clients are unknown.
	Offline []uint64 `json:"offline,omitempty"`
	// Unconfirmed lists the online nodes that did not confirm the change in time.
	Unconfirmed []uint64 `json:"unconfirmed,omitempty"`
	// SecuredNodePort means that this change makes the nodes authenticate each other. ZooCfg means
	// that a zoo.cfg defines the members.
	SecuredNodePort bool `json:"secured_node_port,omitempty"`
	ZooCfg          bool `json:"zoo_cfg,omitempty"`
}

var (
	// ErrNoQuorum means that a change has timed out, and may still take effect.
	ErrNoQuorum = errors.New("changing the security policy requires a majority of the voters to be online, and they did not respond in time; `cairn security status` shows whether the policy has changed")
	errNoAdmin  = errors.New("the cluster has no admin, so a security policy would lock out remote administration: first run `cairn user create NAME --role admin`")
	errConflict = errors.New("the security policy or an admin user was changed at the same time: try again")
)

// Enable sets the security policy. It changes nothing if a precondition fails, or if clients would
// be refused and the request does not allow that.
func (s *Service) Enable(ctx context.Context, q Enabling) (Change, error) {
	target := policy.Policy{
		Authentication: policy.RequiredIf(!q.NoAuthentication), TLS: policy.RequiredIf(!q.NoTLS), ACLs: policy.RequiredIf(!q.NoACLs), OpenNodePort: q.OpenNodePort,
	}
	switch {
	case !target.Active():
		return Change{}, errors.New("this policy would require nothing: use `cairn security disable` instead")
	case q.OpenNodePort && !s.cfg.ZooCfg:
		return Change{}, errors.New("the port for traffic between nodes can stay open only in a cluster that is defined by zoo.cfg: add nodes to this cluster with `cairn join`")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, metastore.RequestTimeout, ErrNoQuorum)
	defer cancel()
	current, err := s.read(ctx)
	if err != nil {
		return Change{}, err
	}
	adminExists, ok := s.deps.Accounts.AdminExists()
	if !ok {
		return Change{}, errNoAdmin
	}
	change, err := s.check(ctx, target)
	if q.Transition {
		change.Policy = current.policy.Toward(target)
	}
	change.Unchanged = change.Policy == current.policy && !change.SecuredNodePort
	needsConsent := len(change.Refused) > 0 && !q.Transition && !q.Force && !change.Unchanged
	if err != nil || q.DryRun || needsConsent {
		return change, err
	}
	if _, err := s.deps.Accounts.CACertificate(ctx); err != nil {
		return change, fmt.Errorf("create the cluster's CA: %w", err)
	}
	ops := []jute.Op{adminExists}
	if !q.OpenNodePort {
		if err := s.deps.Cluster.SecureNodePort(ctx); err != nil {
			return change, fmt.Errorf("secure the port for traffic between nodes: %w", err)
		}
	} else if !s.deps.Cluster.Standalone() {
		ops = append(ops, s.deps.Cluster.OpenNodePortOps(s.canCheckAddresses)...)
	}
	err = s.commit(ctx, current, &change, ops)
	return change, err
}

// check verifies that all members can enforce the target policy, and lists the clients that it would
// refuse.
func (s *Service) check(ctx context.Context, target policy.Policy) (Change, error) {
	change := Change{Policy: target, Refused: []Refused{}, ZooCfg: s.cfg.ZooCfg}
	nodes, err := s.listRefused(ctx, &change, plan{Policy: &target})
	if err != nil {
		return change, err
	}
	for _, n := range nodes {
		if n.SkipsZnodeACLs && target.ACLs != policy.Off {
			return change, fmt.Errorf("node %d has skipACL=yes in its zoo.cfg, so it cannot enforce znode ACLs: remove that setting, or use --no-acls", n.ID)
		}
	}
	open, err := s.deps.Cluster.NodePortOpen()
	change.SecuredNodePort = open && !target.OpenNodePort
	return change, err
}

// listRefused adds to a change the clients that it would refuse, and returns all members.
func (s *Service) listRefused(ctx context.Context, change *Change, planned plan) ([]Node, error) {
	nodes, err := s.surveyAll(ctx, planned)
	if err != nil {
		return nil, err
	}
	if err := checkReported(nodes); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		change.Refused = append(change.Refused, n.report.Refused...)
		change.Omitted += n.report.Omitted
	}
	change.Offline = offline(nodes)
	return nodes, nil
}

// Disable turns all requirements of the policy off. The ports keep accepting TLS and logins, and the
// network rule still applies.
//
// The nodes keep authenticating each other, as after `cairn cluster invite`. An ensemble that is
// defined by zoo.cfg is the exception: it has no join secret, so it could never add a server again.
func (s *Service) Disable(ctx context.Context) (Change, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, metastore.RequestTimeout, ErrNoQuorum)
	defer cancel()
	current, err := s.read(ctx)
	if err != nil {
		return Change{}, err
	}
	if !current.policy.Exists() {
		return Change{}, errors.New("the cluster has no security policy; to let other machines connect without a login, set anonymous = true on each node")
	}
	change := Change{Policy: policy.Disabled(), Refused: []Refused{}, ZooCfg: s.cfg.ZooCfg}
	change.Unchanged = change.Policy == current.policy
	var ops []jute.Op
	if s.cfg.ZooCfg && !s.deps.Cluster.Standalone() {
		ops = s.deps.Cluster.OpenNodePortOps(s.canCheckAddresses)
	}
	err = s.commit(ctx, current, &change, ops)
	return change, err
}

// stored is the policy's znode.
type stored struct {
	policy  policy.Policy
	data    []byte
	version int32
	exists  bool
}

// read returns the policy's znode, including all committed changes.
func (s *Service) read(ctx context.Context) (z stored, err error) {
	if err := s.store.Sync(ctx); err != nil {
		return z, err
	}
	err = s.store.View(func(t *znode.Tree) {
		var stat jute.Stat
		z.data, stat, z.exists = t.Peek(policy.Path)
		z.version = stat.Version
	})
	if len(z.data) > 0 {
		z.policy, _ = policy.Parse(z.data) // an invalid policy counts as the strictest one
	}
	return z, err
}

// commit replaces the current policy with the policy of the change, in one transaction with the
// given operations. It then waits for the online nodes to apply the new policy.
func (s *Service) commit(ctx context.Context, current stored, change *Change, ops []jute.Op) error {
	data := change.Policy.Marshal()
	write := jute.Op{Type: jute.OpCreate2, Path: policy.Path, Data: data, ACL: metastore.OpenACL}
	if current.exists {
		write = jute.Op{Type: jute.OpSetData, Path: policy.Path, Data: data, Version: current.version}
	}
	err := s.store.WriteIdempotent(ctx, append(ops, write)...)
	if errors.Is(err, catalog.ErrNodeExists) || errors.Is(err, catalog.ErrBadVersion) || errors.Is(err, catalog.ErrNoNode) {
		// An earlier attempt may have succeeded.
		if current, err = s.read(ctx); err == nil && !bytes.Equal(current.data, data) {
			err = errConflict
		}
	}
	if err != nil {
		return err
	}
	change.Applied = true
	s.awaitNodes(ctx, change, func(r *report) bool { return r.Enforced == change.Policy && r.Saved })
	return nil
}

const (
	// confirmTimeout is how long a change waits for the online nodes to apply it.
	confirmTimeout  = 8 * time.Second
	confirmInterval = 50 * time.Millisecond
)

// awaitNodes waits until the report of every online node shows the change as applied, and records in
// the change which nodes have not. It waits a few seconds for a node that appears to be offline,
// unless the change already lists that node as offline.
func (s *Service) awaitNodes(ctx context.Context, change *Change, applied func(*report) bool) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	began, known := time.Now(), change.Offline
	for {
		nodes, err := s.survey(ctx, plan{})
		if err == nil && ctx.Err() == nil {
			change.Offline, change.Unconfirmed = offline(nodes), nil
			for _, n := range nodes {
				if n.State != Offline && !applied(&n.report) {
					change.Unconfirmed = append(change.Unconfirmed, n.ID)
				}
			}
			certain := time.Since(began) >= cluster.RecheckTime || !slices.ContainsFunc(change.Offline, func(id uint64) bool { return !slices.Contains(known, id) })
			if len(change.Unconfirmed) == 0 && certain {
				return
			}
		}
		if !backoff.Sleep(ctx, confirmInterval) {
			return
		}
	}
}
