package doctor

import (
	"strings"
	"testing"

	"cairn/engine/broker/budget"
)

func TestLimitFindings(t *testing.T) {
	state := func(u budget.Usage) Facts {
		u.Node, u.Limit = 2, 100
		return Facts{ClientState: []budget.Usage{u}}
	}
	for _, c := range []struct {
		facts Facts
		grade Grade // empty: no finding
		text  string
	}{
		{Facts{Limits: []Limit{{LimitACLs, 79, 100}, {LimitUsers, 5, 0}}}, "", ""},
		{Facts{Limits: []Limit{{LimitACLs, 80, 100}}}, Note, "there are 80 ACLs, 80 % of the limit of 100"},
		{Facts{Limits: []Limit{{LimitUsers, 100, 100}}}, Bad, "the limit of 100 users is reached"},
		{state(budget.Usage{Kind: budget.Groups, Used: 79, Refusing: true}), "", ""},
		{state(budget.Usage{Kind: budget.Groups, Used: 80}), Note, "`cairn group delete --idle 24h`"},
		{state(budget.Usage{Kind: budget.Groups, Used: 99, Refusing: true}), Bad, "on node 2 use 99 %"},
		{state(budget.Usage{Kind: budget.Producers, Used: 85, Evicted: 7}), Note, "evicted as needed (7 so far)"},
		{state(budget.Usage{Kind: budget.TransactionalIDs, Used: 100, Refusing: true}), Bad, "reuse their transactional ids"},
		{state(budget.Usage{Kind: budget.Producers, EvictingEarly: true}), Bad, "as much --memory as the other nodes"},
	} {
		d := &diagnosis{}
		d.limits(&c.facts)
		if c.grade == "" && len(d.found) == 0 {
			continue
		}
		if len(d.found) != 1 || d.found[0].Grade != c.grade || !strings.Contains(d.found[0].Text, c.text) {
			t.Errorf("%+v %+v: %v, want %q with %q", c.facts.Limits, c.facts.ClientState, d.found, c.grade, c.text)
		}
	}
}
