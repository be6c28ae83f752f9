package fleetdir

import (
	"cmp"
	"slices"

	"cairn/cmd/cairn/command/fleet/stages"
)

// Site is the content of SITE.json.
type Site struct {
	// Name guards against a copied file, and against a file system that ignores case.
	Name string `json:"name"`
	// Removals counts how often the site was removed, and Revision the changes of this file.
	Removals int   `json:"removals,omitempty"`
	Revision int64 `json:"revision,omitempty"`
	// Recipient is that of the last `cairn fleet add`, and Earlier has the others. Orders are encrypted
	// for all, because only the site knows with which settings it was linked.
	Recipient string   `json:"recipient"`
	Earlier   []string `json:"earlier_recipients,omitempty"`
	// OtherCentres counts the centres after the first to which the site was added.
	OtherCentres int `json:"other_centres,omitempty"`
	// Keys has the public keys that the site is known to trust.
	Keys      []string `json:"keys"`
	ClusterID string   `json:"cluster_id,omitempty"`
	Serial    int64    `json:"serial"`
	// Sent has the last order of each kind.
	Sent map[string]*stages.Sent `json:"sent,omitempty"`
	// Changes counts the orders and cancellations of each kind, so that a rollout notices other commands.
	Changes map[string]int `json:"changes,omitempty"`
	// NewUser and NewPassword are set while the site changes its login.
	NewUser     string `json:"new_user,omitempty"`
	NewPassword string `json:"new_password,omitempty"`
}

// Enrolled reports whether the site was added, and not removed since.
func (s Site) Enrolled() bool { return s.Recipient != "" }

// Recipients returns all for which an order must be encrypted.
func (s Site) Recipients() []string {
	if !s.Enrolled() {
		return nil
	}
	return append([]string{s.Recipient}, s.Earlier...)
}

// Enrol records the settings of a `cairn fleet add`.
func (s *Site) Enrol(recipient string, keys []string) {
	s.Recipient, s.Earlier = recipient, slices.Sorted(slices.Values(s.Recipients()))
	s.Keys, s.NewUser, s.NewPassword = keys, "", ""
}

// Remove records a `cairn fleet remove`. At the last centre, it keeps only the serial, which the site
// remembers too.
func (s *Site) Remove() {
	if s.OtherCentres > 0 {
		s.OtherCentres--
		return
	}
	*s = Site{Name: s.Name, Removals: s.Removals + 1, Revision: s.Revision, Serial: s.Serial}
}

// Merge combines two copies of a site's file. Their order does not matter, and a copy that was merged
// before changes nothing, so the centre gains nothing from a replay.
func (s Site) Merge(other Site) Site {
	if cmp.Or(cmp.Compare(s.Removals, other.Removals), cmp.Compare(s.Revision, other.Revision), cmp.Compare(s.Serial, other.Serial), cmp.Compare(s.Recipient, other.Recipient), cmp.Compare(encode(s), encode(other))) < 0 {
		s, other = other, s
	}
	s.Serial = max(s.Serial, other.Serial)
	if other.Removals < s.Removals {
		other = Site{}
	}
	all := slices.Concat(s.Recipients(), other.Recipients())
	s.Recipient = cmp.Or(s.Recipient, other.Recipient)
	slices.Sort(all)
	s.Earlier = slices.DeleteFunc(slices.Compact(all), func(r string) bool { return r == s.Recipient })
	orders, changes := map[string]*stages.Sent{}, map[string]int{}
	for _, from := range []*Site{&s, &other} {
		for kind, sent := range from.Sent {
			if sent != nil && (orders[kind] == nil || sent.Serial > orders[kind].Serial) {
				orders[kind] = sent
			}
		}
		for kind, count := range from.Changes {
			changes[kind] = max(changes[kind], count)
		}
	}
	s.Sent, s.Changes = orders, changes
	return s
}
