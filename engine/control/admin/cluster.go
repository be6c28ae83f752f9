// Package admin has the HTTP routes with which operators inspect and change a cluster: membership,
// rebalancing, the scrub, and ZooKeeper's AdminServer commands.
//
// Each function returns routes for package httpserver, which authenticates the caller. Once users
// exist, reading a status requires the viewer role, and a change requires the admin role. Until
// then, any client may read a status, and only the node's own machine may make changes.
//
// The handlers only decode a request, call a component and encode the result. The package has no
// state and starts no goroutine.
package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/engine/control/doctor"
	"cairn/engine/control/health"
	"cairn/engine/control/httpjson"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/httpserver"
	"cairn/platform/identity"
)

// The node waits to create or join a cluster. It is bad if a cluster has refused the node.
// Grade: note or bad.
const codeNodeWithoutCluster doctor.Code = "node-without-cluster"

// Reconfig is the request body of POST /cluster/reconfig. Joining and Leaving have the syntax of
// ZooKeeper's reconfig command.
type Reconfig struct {
	Joining string `json:"joining,omitempty"`
	Leaving string `json:"leaving,omitempty"`
	// Version is the expected version of the current configuration; -1 matches any version.
	Version int64 `json:"version"`
}

// Eviction is the response to POST /cluster/evict.
type Eviction struct {
	OK bool `json:"ok"`
	// Secrets describes the credentials on the evicted node's disk. Earlier releases omit it.
	Secrets *accounts.Secrets `json:"secrets,omitempty"`
	// Unstarted lists the other nodes whose keys were revoked, because they had joined but never started.
	Unstarted []uint64 `json:"unstarted,omitempty"`
}

// secretResponse is the response to POST /cluster/secret.
type secretResponse struct {
	cluster.Invitation
	// Unstarted lists the nodes that have joined but never started. They need no join secret to become
	// members.
	Unstarted []uint64 `json:"unstarted,omitempty"`
}

// nodeRequest is a request body that names one node.
type nodeRequest struct {
	Server uint64 `json:"server"`
}

type clusterRoutes struct {
	manager  *cluster.Manager
	ensemble *ensemble.Ensemble
}

// Cluster returns the routes under /cluster.
func Cluster(m *cluster.Manager, e *ensemble.Ensemble, conditions func(context.Context) []health.Condition) []httpserver.Section {
	c := clusterRoutes{m, e}
	nodes := func(r *http.Request) []health.Condition { return conditions(r.Context()) }
	return []httpserver.Section{
		{Path: "/cluster", For: httpserver.Viewers, Title: "the members of the cluster", Handler: getAsync(m.Status)},
		{Path: "/cluster/nodes", For: httpserver.Viewers, Title: "clock, disk and partitions of each node", Handler: httpjson.Get(nodes)},
		{Path: "/cluster/invite", Handler: httpjson.Call(c.invite)},
		{Path: "/cluster/join", Handler: httpjson.Action(c.join)},
		{Path: "/cluster/secret", Handler: httpjson.Call(c.secret)},
		{Path: "/cluster/evict", Handler: httpjson.Call(c.evict)},
		{Path: "/cluster/drain", Handler: httpjson.Call(c.drain)},
		{Path: "/cluster/drain/cancel", Handler: httpjson.Action(c.cancelDrain)},
		{Path: "/cluster/reconfig", Handler: httpjson.Action(c.reconfig)},
		{Path: "/cluster/transfer", Handler: httpjson.Action(c.transfer)},
	}
}

// NoCluster returns the error with which a node refuses requests during the bootstrap phase.
func NoCluster(waitingFor string) error {
	if waitingFor == "" { // the phase has just ended
		return errors.New("this node is about to start or stop; try again in a moment")
	}
	return errors.New("this node belongs to no cluster yet; it waits for " + waitingFor)
}

// Bootstrap returns all HTTP routes of a node that has no cluster yet. /healthz succeeds. The other
// routes report what the node is waiting for, as described by the waitingFor callback. Waiting
// is a problem only if a cluster has refused the node. unavailable makes the route for /api/v1.
func Bootstrap(waitingFor func() string, refused func() bool, unavailable func(why func() error) httpserver.Section) []httpserver.Section {
	fail := func() error { return NoCluster(waitingFor()) }
	problem := func() string { return fail().Error() }
	return []httpserver.Section{
		{Path: "/cluster", Title: "what this node is waiting for", Handler: httpjson.Get(func(*http.Request) ensemble.Cluster {
			return ensemble.Cluster{Problem: problem()}
		})},
		{Path: "/cluster/", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			httpjson.WriteStatus(w, fail(), http.StatusConflict)
		})},
		{Path: "/doctor", Handler: httpjson.Get(func(*http.Request) doctor.Report {
			grade := doctor.Note
			if refused() {
				grade = doctor.Bad
			}
			return doctor.Report{Findings: []doctor.Finding{{Grade: grade, Code: codeNodeWithoutCluster, Subject: "cluster", Text: problem()}}}
		})},
		{Path: "/healthz", Handler: httpjson.Probe(func() error { return nil })},
		unavailable(fail),
		{Path: "/", Handler: httpjson.Probe(fail)}, // /readyz and all other paths
	}
}

// BootstrapDrain is the drain route on the Unix socket of a node that has no cluster yet. Its status
// makes a pod's preStop hook retry, because a member that has lost its volume is about to rejoin.
func BootstrapDrain(waitingFor func() string) httpserver.Section {
	return httpserver.Section{Path: "/cluster/drain", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		httpjson.WriteStatus(w, NoCluster(waitingFor()), http.StatusServiceUnavailable)
	})}
}

func (c clusterRoutes) invite(r *http.Request) (cluster.Invitation, error) {
	var q cluster.Inviting
	if err := httpjson.Decode(r, &q); err != nil {
		return cluster.Invitation{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), metastore.RequestTimeout)
	defer cancel()
	return c.manager.Invite(ctx, q)
}

func (c clusterRoutes) join(r *http.Request) error {
	var q cluster.Joining
	if err := httpjson.Decode(r, &q); err != nil {
		return err
	}
	s, err := identity.ParseSecret(q.Secret)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), metastore.RequestTimeout)
	defer cancel()
	return c.manager.Join(ctx, q, s)
}

func (c clusterRoutes) secret(r *http.Request) (secretResponse, error) {
	var q struct {
		Rotate bool `json:"rotate"`
	}
	if err := httpjson.Decode(r, &q); err != nil {
		return secretResponse{}, err
	}
	s, err := c.manager.Secret()
	if err == nil && q.Rotate {
		ctx, cancel := context.WithTimeout(r.Context(), metastore.RequestTimeout)
		defer cancel()
		s, err = c.manager.RotateSecret(ctx)
	}
	if err != nil {
		return secretResponse{}, err
	}
	unstarted, err := c.manager.Unstarted()
	return secretResponse{cluster.Invitation{Secret: s.Text()}, unstarted}, err
}

func (c clusterRoutes) evict(r *http.Request) (Eviction, error) {
	var q nodeRequest
	if err := httpjson.Decode(r, &q); err != nil {
		return Eviction{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), metastore.RequestTimeout)
	defer cancel()
	unstarted, err := c.manager.Evict(ctx, q.Server)
	if err != nil {
		return Eviction{}, err
	}
	secrets := c.manager.Secrets()
	return Eviction{OK: true, Secrets: &secrets, Unstarted: unstarted}, nil
}

func (c clusterRoutes) drain(r *http.Request) (v1.NodeDrain, error) {
	ctx, cancel := context.WithTimeout(r.Context(), metastore.RequestTimeout)
	defer cancel()
	status, err := c.manager.Drain(ctx)
	return v1.NodeDrain(status), err
}

func (c clusterRoutes) cancelDrain(r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), metastore.RequestTimeout)
	defer cancel()
	return c.manager.CancelDrain(ctx)
}

func (c clusterRoutes) reconfig(r *http.Request) error {
	q := Reconfig{Version: -1}
	if err := httpjson.Decode(r, &q); err != nil {
		return err
	}
	return c.manager.Reconfigure(r.Context(), jute.ReconfigRequest{Joining: q.Joining, Leaving: q.Leaving, CurConfigID: q.Version})
}

func (c clusterRoutes) transfer(r *http.Request) error {
	var q nodeRequest
	if err := httpjson.Decode(r, &q); err != nil {
		return err
	}
	return metastore.Await(func(done func(error)) { c.ensemble.Transfer(q.Server, done) })
}

// getAsync returns a handler that responds with the result of an asynchronous query, or with status
// 503 after an error or a timeout.
func getAsync[T any](query func(done func(T, error))) http.Handler {
	type result struct {
		value T
		err   error
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		done := make(chan result, 1)
		query(func(value T, err error) { done <- result{value, err} })
		var r result
		select {
		case r = <-done:
		case <-time.After(metastore.RequestTimeout):
			r.err = metastore.ErrTimeout
		}
		if r.err != nil {
			httpjson.WriteStatus(w, r.err, http.StatusServiceUnavailable)
			return
		}
		httpjson.Write(w, r.value)
	})
}
