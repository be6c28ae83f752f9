package appliance

import (
	"context"
	"net/http"
	"time"

	"cairn/platform/appliance/slot"
)

// A version that cannot reach the centre of its fleet could never be replaced from afar, so it fails
// its trial. Only a cluster's leader reports, so each machine asks its own node to try.
const (
	centreTimeout = 45 * time.Second
	// centreInterval limits the logins, which cost traffic.
	centreInterval = 30 * time.Second
)

func (m *machine) probeCentre() slot.Network {
	ctx, cancel := context.WithTimeout(m.ending.ctx, centreTimeout)
	defer cancel()
	if m.node.call(ctx, http.MethodPost, "/api/v1/fleet/link/probe", nil, nil) != nil {
		return 0
	}
	return slot.Centre
}

// healthWithCentre returns the baseline of an update.
func (m *machine) healthWithCentre() slot.Health {
	h := m.health()
	h.Network |= m.probeCentre()
	return h
}

// centreCheck is the state of the probes during a trial. One success is enough: a later failure is the
// WAN's.
type centreCheck struct {
	reached slot.Network
	next    time.Duration // an uptime
}

func (c *centreCheck) check(m *machine, now slot.Health) slot.Network {
	if m.versions.trial.Before.Network&slot.Centre&^c.reached != 0 && now.Network&slot.Address != 0 && uptime() >= c.next {
		c.reached = m.probeCentre()
		c.next = uptime() + centreInterval
	}
	return c.reached
}
