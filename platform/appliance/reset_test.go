package appliance

import (
	"testing"

	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

func TestLastSecuredMachineNeverKeepsUnchangedSettings(t *testing.T) {
	admin := settings.Admin{Name: "admin", Secure: true}
	last, member := status.Membership{Secured: true, Members: 1}, status.Membership{Secured: true, Members: 3}
	for name, c := range map[string]struct {
		kept                      settings.Settings
		node                      status.Membership
		onTrial, rewrites, refuse bool
	}{
		"last, with an admin":      {kept: settings.Settings{Secret: "s", Admin: admin}, node: last, rewrites: true},
		"last, without a secret":   {kept: settings.Settings{Admin: admin}, node: last, refuse: true},
		"last, on trial":           {kept: settings.Settings{Secret: "s"}, node: last, onTrial: true, refuse: true},
		"member, with an admin":    {kept: settings.Settings{Secret: "s", Admin: admin}, node: member},
		"member, without an admin": {kept: settings.Settings{Secret: "s"}, node: member, rewrites: true},
		"member, on trial":         {kept: settings.Settings{Secret: "s"}, node: member, onTrial: true},
		"open, without a secret":   {node: status.Membership{Members: 1}},
	} {
		if rewrites, err := rewritesSettings(c.kept, c.node, c.onTrial); rewrites != c.rewrites || (err != nil) != c.refuse {
			t.Errorf("%s: rewrites %v: %v", name, rewrites, err)
		}
	}
}
