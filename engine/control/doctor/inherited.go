package doctor

import (
	"maps"
	"slices"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/plural"
)

// inheritedGrace is how long unconfirmed access without a login stays a note.
const inheritedGrace = 7 * 24 * time.Hour

// InheritedAccess describes access from before an upgrade that the owner has not confirmed.
type InheritedAccess struct {
	// Stored means that the migration has run, and Age is the time since then, or else since this
	// node was upgraded.
	Stored bool
	Age    time.Duration
}

// inherited reports the protocols that other machines can use without a login only because the
// cluster allowed that before its upgrade.
func (d *diagnosis) inherited(s Security) {
	open := map[string]bool{}
	for _, n := range s.Nodes {
		for _, l := range n.Listeners {
			if l.Inherited && l.Authentication != policy.Required {
				open[l.Protocol] = true
			}
		}
	}
	if s.Inherited == nil || len(open) == 0 {
		return
	}
	grade, remedy := Note, "`cairn security access end` requires TLS, a login and an ACL, and `cairn security access confirm` keeps the access"
	if !s.Inherited.Stored {
		remedy = "you can end or confirm that once all nodes are online and run this release"
	}
	if s.Inherited.Age > inheritedGrace {
		grade = Bad
	} else {
		remedy += "; this note becomes a problem seven days after the upgrade"
	}
	d.addf(grade, codeAccessInherited, wholeCluster,
		"other machines can use %s without a login, because the upgrade has kept that access: %s", plural.List(slices.Sorted(maps.Keys(open))), remedy)
}
