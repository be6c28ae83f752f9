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

func (l *local) probeCentre(ctx context.Context) slot.Network {
	ctx, cancel := context.WithTimeout(ctx, centreTimeout)
	defer cancel()
	if l.call(ctx, http.MethodPost, "/api/v1/fleet/link/probe", nil, nil) != nil {
		return 0
	}
	return slot.Centre
}

// centreCheck is the state of the probes during a trial. One success is enough: a later failure is the
// WAN's.
type centreCheck struct {
	reached slot.Network
	next    time.Duration // an uptime
}

func (c *centreCheck) check(m *machine, now slot.Health) slot.Network {
	if m.versions.trial.Before.Network&slot.Centre&^c.reached != 0 && now.Network&slot.Address != 0 && uptime() >= c.next {
		c.reached = m.node.probeCentre(m.ending.ctx)
		c.next = uptime() + centreInterval
	}
	return c.reached
}
