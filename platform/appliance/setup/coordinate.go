package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"

	"cairn/platform/appliance/claim"
	"cairn/platform/vfs"
)

// idOf derives a claim's ID from the browser's token, which the other machines must not learn.
func idOf(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// serveOrder handles one order at a time, which also bounds the memory for their files.
func (s *Server) serveOrder(w http.ResponseWriter, r *http.Request) {
	if len(tokenOf(r)) < idLengthMin {
		respond(w, nil, refuse(http.StatusBadRequest, "an order needs a random bearer token"))
		return
	}
	id := idOf(tokenOf(r))
	if p := s.currentPlan(); p != nil && equal(p.ID, id) {
		respond(w, struct{}{}, nil) // the first response was lost
		return
	}
	if err := s.unclaimed(); err != nil || !s.ordering.TryLock() {
		respond(w, nil, fmt.Errorf("this machine: %w", cmp.Or(err, errReserved)))
		return
	}
	defer s.ordering.Unlock()
	var o order
	err := decode(w, r, orderBytesMax, &o)
	if err == nil {
		err = s.coordinate(r.Context(), &o, id)
	}
	respond(w, struct{}{}, err)
}

// coordinate claims this machine, once all machines of the order are reserved.
func (s *Server) coordinate(ctx context.Context, o *order, id string) error {
	browser := ownerClock{o.TimeMs, s.deps.Uptime()}
	slices.SortFunc(o.Machines, func(a, b claim.Target) int { return cmp.Compare(a.Fingerprint, b.Fingerprint) })
	own := slices.IndexFunc(o.Machines, func(m claim.Target) bool { return m.Fingerprint == s.fingerprint })
	if own < 0 || len(o.Machines) > claim.MachinesMax {
		return fmt.Errorf("select the machine that serves this page, and at most %d in all", claim.MachinesMax)
	}
	code := o.Machines[own].Code
	if !s.gate.accepts(code) { // before any file is parsed; the code never changes
		return fmt.Errorf("this machine: %w", errCode)
	}
	p, err := s.planFor(ctx, o, id)
	if err != nil {
		return err
	}
	if s.kept != nil {
		return s.commitKept(p, browser)
	}
	reserved, err := s.reserveAll(o.Machines, claim.Request{ID: id, TPM: o.Encryption != nil && o.Encryption.TPM}, browser)
	if err == nil {
		err = s.commit(claim.Request{ID: id, Code: code, Settings: p.Settings, Admin: p.Admin}, p)
	}
	if err != nil {
		for _, m := range reserved {
			_ = s.send(m, claim.PathRelease, claim.Request{ID: id}, s.release) // or the reservation expires
		}
	}
	return err
}

func (s *Server) reserveAll(machines []claim.Target, q claim.Request, browser ownerClock) (reserved []claim.Target, _ error) {
	for i, m := range machines {
		q.TimeMs = browser.at(s.deps.Uptime())
		if err := s.send(m, claim.PathReserve, q, s.reserve); err != nil {
			return machines[:i], fmt.Errorf("%w. No machine was changed", err)
		}
	}
	return machines, nil
}

// send sends a request to a machine, or calls local if the target is this machine.
func (s *Server) send(to claim.Target, path string, q claim.Request, local func(claim.Request) error) error {
	if to.Fingerprint != s.fingerprint {
		return s.deps.Peers.Send(s.ctx, to, path, q)
	}
	q.Code = to.Code
	if err := local(q); err != nil {
		return fmt.Errorf("this machine: %w", err)
	}
	return nil
}

func (s *Server) reserve(q claim.Request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.gate
	if err := next.reserve(q, s.deps.Uptime()); err != nil {
		return err
	}
	if q.TPM {
		if err := s.deps.ProbeTPM(); err != nil {
			return refuse(http.StatusUnprocessableEntity, "it cannot unlock with a TPM (%v): enable the TPM in the firmware, or turn that option off", err)
		}
	}
	s.gate.holder, s.gate.until, s.reserved = next.holder, next.until, ownerClock{q.TimeMs, s.deps.Uptime()}
	return nil
}

func (s *Server) release(q claim.Request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate.release(q.ID)
	return nil
}

// commit claims this machine. The plan is nil unless this machine is the coordinator.
func (s *Server) commit(q claim.Request, p *plan) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.gate
	if err := next.take(q, s.deps.Uptime()); err != nil || s.stored {
		return err
	}
	q.Settings += q.Admin
	if err := s.checkSettings(q.Settings); err != nil {
		return err
	}
	text, err := s.deps.WithoutPassword([]byte(q.Settings)) // an older coordinator sends the password
	if err != nil {
		return err
	}
	q.Settings = string(text)
	if s.gate.holder == next.holder {
		s.setClock()
	}
	if parsed, _ := s.deps.Settings([]byte(q.Settings)); parsed.Encryption.Key() != "" { // they are valid
		if err := s.handOver(q.Settings, p); err != nil {
			return err
		}
		s.gate.holder, s.gate.claimed = next.holder, next.claimed
		s.deps.Log.Info("this machine has been claimed, and encrypts its data partition")
		s.markStored(nil)
		return nil
	}
	if p != nil {
		if err := s.store.write(planName, p); err != nil {
			return err
		}
	}
	s.gate.holder, s.gate.claimed = next.holder, next.claimed
	if err := vfs.WriteFile(s.deps.FS, s.cfg.SettingsFile, []byte(q.Settings)); err != nil {
		return fmt.Errorf("%w; switch the machine off and on, or replace its disk", err)
	}
	s.deps.Log.Info("this machine has been claimed")
	s.markStored(p)
	return nil
}

// markStored is called once, with mu held or before the Server starts.
func (s *Server) markStored(p *plan) {
	s.stored, s.plan, s.closesAt = true, p, s.deps.Uptime()+Window
	close(s.claimed)
}
