package services_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/kafkaapi"
)

func TestLagHistoryShowsOnlyWhatTheCallerMayDescribe(t *testing.T) {
	skipIfShort(t) // it waits for the first sample
	t.Parallel()
	c := newCluster(t, clusterOptions{Settings: authorizer, Users: true})
	owner := c.owner()
	open, openPath := owner.newTopic(1, nil)
	secret, secretPath := owner.newTopic(1, nil)
	owner.produceNumbers(openPath, 0, 7)
	owner.produceNumbers(secretPath, 0, 3)
	owner.retry("POST", "/groups/g/reset", `{"to":"earliest","topics":[{"topic":"`+open+`"},{"topic":"`+secret+`"}]}`).want(200)
	// The description of a classic group shows its assignments, whatever their topics.
	c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics(secret), kgo.DisableAutoCommit())
	awaitJSON(owner, "/groups/g", func(g kafkaapi.GroupDetail) bool { return len(g.Members) == 1 && len(g.Members[0].Assignment) == 1 })
	c.allow("alice", "*", open)
	c.allow("bob", "*", open)
	must(kadm.NewClient(c.kafka()).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts().Groups("g").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe)))(t)

	endsAt := func(s kafkaapi.LagSeries, want float32) bool {
		last := s.Values[len(s.Values)-1]
		return last != nil && *last == want
	}
	awaitJSON(owner, "/groups/g/lag", func(h kafkaapi.LagHistory) bool {
		return len(h.Topics) == 2 && (endsAt(h.Topics[0], 7) && endsAt(h.Topics[1], 3) || endsAt(h.Topics[0], 3) && endsAt(h.Topics[1], 7))
	})
	h := fetchJSON[kafkaapi.LagHistory](c.as("alice"), "GET", "/groups/g/lag", nil)
	if len(h.Topics) != 1 || h.Topics[0].Topic != open || len(h.Topics[0].Values) != len(h.Times) || len(h.Untracked) != 0 {
		t.Fatalf("%+v", h)
	}
	c.as("bob").do("GET", "/groups/g/lag", nil).wantError(403, "group_authorization_failed")
	owner.do("GET", "/groups/other/lag", nil).wantError(404, "group_id_not_found")
}

func TestGroupsOfATopic(t *testing.T) {
	h := openCluster(t).anonymous()
	first, firstPath := h.newTopic(1, nil)
	second, secondPath := h.newTopic(1, nil)
	h.produceNumbers(firstPath, 0, 7)
	h.produceNumbers(secondPath, 0, 3)
	both := uniqueName()
	h.retry("POST", "/groups/"+both+"/reset", `{"to":"earliest","topics":[{"topic":"`+first+`"},{"topic":"`+second+`"}]}`).want(200)
	h.retry("POST", "/groups/"+uniqueName()+"/reset", `{"to":"earliest","topics":[{"topic":"`+first+`"}]}`).want(200)
	awaitJSON(h, "/groups?topic="+second, func(p route.Page[kafkaapi.Group]) bool {
		return p.Total == 1 && p.Items[0].Name == both && isInt64(p.Items[0].Lag, 3)
	})
}
