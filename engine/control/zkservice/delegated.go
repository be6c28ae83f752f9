package zkservice

import (
	"fmt"
	"net"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
)

// Admits returns nil if a service may use ZooKeeper for the principal. That requires a client port
// which would accept the principal's own connection, so that a service exposes nothing new. Admins
// need none, because they can download a backup of all znodes in any case. The server checks
// separately whether the principal must log in.
//
// The error wraps policy.ErrNoListener.
func (s *Service) Admits(p *policy.Principal) error {
	if !p.Owner && p.User == nil && s.policy.For(s.Port(), p.Local()).Check(false, true) != nil {
		return fmt.Errorf("%w: znodes need a login unless ZooKeeper is open too: log in, or add zookeeper to the setting anonymous", policy.ErrNoListener)
	}
	if p.Owner || p.User != nil && s.users.RoleOf(*p.User) == auth.Admin || p.Reaches(s.Addr()) {
		return nil
	}
	if !p.Reaches(s.SecureAddr()) {
		return fmt.Errorf("%w: no ZooKeeper port of node %d can be reached from the client's address", policy.ErrNoListener, s.cfg.NodeID)
	}
	if _, certificate := s.cfg.Requires(); certificate || !p.Confidential() {
		return fmt.Errorf("%w: the ZooKeeper port of node %d requires a kind of authentication or encryption that this request lacks", policy.ErrNoListener, s.cfg.NodeID)
	}
	return nil
}

// ServeAs serves a connection that a service has opened for the principal, or closes the connection
// if Admits fails.
func (s *Service) ServeAs(c net.Conn, p *policy.Principal) {
	if s.Admits(p) != nil {
		_ = c.Close() // nothing has been sent on it
		return
	}
	s.server.ServeAs(c, p)
}

// FrameBytesMax returns the effective limit on the size of a request (jute.maxbuffer).
func (s *Service) FrameBytesMax() int { return s.serverConfig().Limits.FrameBytesMax }
