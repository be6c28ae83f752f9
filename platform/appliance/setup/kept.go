package setup

import (
	"net/http"

	"cairn/platform/appliance/settings"
	"cairn/platform/identity"
)

// After a factory reset that keeps the settings, a machine's node runs, but its new cluster has no
// users. The owner proves the join secret, and the setup then only configures that cluster.

var errSecret = refuse(http.StatusForbidden, "this is not the machine's join secret: copy it from the recovery details")

// Reopen starts the setup of such a machine.
func Reopen(cfg Config, deps Deps, kept settings.Settings) (*Server, error) {
	s := newServer(cfg, deps)
	s.kept, s.gate.kept = &kept, true
	if err := s.start(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Server) planKept(p *plan, o *order) error {
	given, err := identity.ParseSecret(o.Secret)
	if err != nil {
		return err
	}
	if own, err := identity.ParseSecret(s.kept.Secret); err != nil || !equal(given.Text(), own.Text()) {
		return errSecret
	}
	if len(p.Pending) > 0 || o.Join != nil || o.Encryption != nil {
		return errKept
	}
	p.Secret, p.Encryption, p.Steps = s.kept.Secret, s.kept.Encryption.Table(), []step{stepCluster, stepAdmin}
	return s.planContent(p, o)
}

func (s *Server) commitKept(p *plan, browser ownerClock) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stored {
		return errClaimed
	}
	if err := s.store.write(planName, p); err != nil {
		return err
	}
	s.gate.holder, s.gate.claimed, s.reserved = p.ID, true, browser
	s.setClock()
	s.markStored(p)
	return nil
}
