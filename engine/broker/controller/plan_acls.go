package controller

import (
	"slices"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

// aclsMax limits the ACLs in the cluster, because every node keeps two copies of them in memory.
const aclsMax = 10_000

// ACLResult is the result of creating one ACL.
type ACLResult struct {
	Err *Error `json:"Err"`
}

// DeletedACLs is the result for one filter: the ACLs that it matched.
type DeletedACLs struct {
	Err  *Error        `json:"Err"`
	ACLs []acl.Binding `json:"ACLs"`
}

// CreateACLs adds ACLs. The results are in request order. An ACL that already exists is not an
// error.
func (c *Controller) CreateACLs(acls []acl.Binding, done func([]ACLResult)) {
	c.submit(&granting{acls: acls, done: done}, requestTimeout)
}

// DeleteACLs deletes the ACLs that match the filters. The results are in the order of the filters.
func (c *Controller) DeleteACLs(filters []acl.Filter, done func([]DeletedACLs)) {
	c.submit(&revoking{filters: filters, done: done}, requestTimeout)
}

// granting is the state of a CreateACLs request.
type granting struct {
	acls    []acl.Binding
	done    func([]ACLResult)
	results []ACLResult
}

func (g *granting) step(w *work, _ *facts) outcome {
	g.results = g.results[:0]
	for _, b := range g.acls {
		if w.full() {
			return again
		}
		g.results = append(g.results, ACLResult{grant(w, b)})
	}
	return ready
}

func grant(w *work, b acl.Binding) *Error {
	if fault := b.Fault(); fault != "" {
		return refuse(kerr.InvalidRequest, "%s", fault)
	}
	if w.now.ACLs.Has(b) {
		return nil
	}
	if w.now.ACLs.Len() >= aclsMax {
		return refuse(kerr.PolicyViolation, "The cluster has its maximum of %d ACLs: delete some, or use prefixed resources.", aclsMax)
	}
	w.do(create(catalog.ACLPath(b), nil))
	return nil
}

func (g *granting) respond() { g.done(g.results) }

func (g *granting) fail(err *Error) { g.done(slices.Repeat([]ACLResult{{err}}, len(g.acls))) }

// revoking is the state of a DeleteACLs request. All filters are matched once, before anything is
// deleted. Matching later would miss ACLs that are already gone: two filters may match the same
// ACL, and the deletion may take several metadata transactions.
type revoking struct {
	filters []acl.Filter
	done    func([]DeletedACLs)
	results []DeletedACLs
}

func (r *revoking) step(w *work, _ *facts) outcome {
	if r.results == nil {
		r.find(&w.now.ACLs)
	}
	for _, result := range r.results {
		for _, b := range result.ACLs {
			if w.full() {
				return again
			}
			if w.now.ACLs.Has(b) {
				w.do(remove(catalog.ACLPath(b)))
			}
		}
	}
	return ready
}

// find collects the ACLs that match each filter. Together the filters may match at most aclsMax
// ACLs, as in Kafka's AclControlManager.deleteAclsForFilter.
func (r *revoking) find(acls *acl.Set) {
	r.results = make([]DeletedACLs, len(r.filters))
	left := aclsMax
	for i, f := range r.filters {
		out := &r.results[i]
		if fault := f.Fault(); fault != "" {
			out.Err = refuse(kerr.InvalidRequest, "%s", fault)
			continue
		}
		for b := range acls.Matching(f) {
			if left--; left < 0 {
				*out = DeletedACLs{Err: refuse(kerr.InvalidRequest, "Cannot remove more than %d acls in a single delete operation.", aclsMax)}
				break
			}
			out.ACLs = append(out.ACLs, b)
		}
	}
}

func (r *revoking) respond() { r.done(r.results) }

func (r *revoking) fail(err *Error) { r.done(slices.Repeat([]DeletedACLs{{Err: err}}, len(r.filters))) }
