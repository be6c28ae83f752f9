package catalog

import "fmt"

// DrainsPath has one child znode, named by broker id, for each broker whose replicas must move to
// other brokers. The broker ignores the children's data. Older releases ignore the whole subtree.
const DrainsPath = Root + "/admin/drain"

// Draining reports whether a broker's replicas must move to other brokers, because its node is
// leaving the cluster or has been replaced.
func (s *Snapshot) Draining(broker int32) bool {
	_, ok := s.drains.Get(brokerKey(broker))
	return ok
}

// drain applies a change to a child of DrainsPath.
func (p *projection) drain(c Change, name string) error {
	id, ok := parseIndex(name, 1<<31-1)
	switch {
	case !ok:
		return fmt.Errorf("%q is not a valid broker id", name)
	case c.Kind == Deleted:
		p.drains = p.drains.Without(brokerKey(id))
	default:
		p.drains = p.drains.Put(brokerKey(id), struct{}{})
	}
	return nil
}
