package doctor

import (
	"testing"
	"time"

	"cairn/engine/auth/policy"
)

func TestInheritedAccessTurnsBadAfterAWeek(t *testing.T) {
	const day = 24 * time.Hour
	settings := policy.Node{Listeners: []policy.Listener{{Service: policy.Kafka, Address: ":9092", Port: policy.Port{Protocol: policy.Kafka}}}}
	open := policy.Waivers{policy.Kafka: {Login: true, TLS: true, ACLs: true}}
	for name, c := range map[string]struct {
		waivers   policy.Waivers
		inherited *InheritedAccess
		want      []Grade
	}{
		"before the migration": {open, &InheritedAccess{}, []Grade{Note}},
		"six days":             {open, &InheritedAccess{Stored: true, Age: 6 * day}, []Grade{Note}},
		"eight days":           {open, &InheritedAccess{Stored: true, Age: 8 * day}, []Grade{Bad}},
		"confirmed":            {open, nil, nil},
		"only ACLs are waived": {policy.Waivers{policy.Kafka: {ACLs: true}}, &InheritedAccess{Stored: true, Age: 8 * day}, nil},
	} {
		s := Security{Inherited: c.inherited, Nodes: map[uint64]policy.Node{1: settings.Under(&policy.Access{Inherited: c.waivers}, false)}}
		if got := s.Findings(); len(got) != len(c.want) || (len(got) == 1 && got[0].Grade != c.want[0]) {
			t.Errorf("%s: %+v, want %v", name, got, c.want)
		}
	}
}
