package stages

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

func TestState(t *testing.T) {
	for name, c := range map[string]struct {
		sent, held, reported     int64
		state, cause, note, want string
		undone                   bool
	}{
		"kept":                 {2, 2, 2, order.Kept, "", "", Current, false},
		"unseen":               {2, 2, 1, order.Refused, "", "", Waiting, false},
		"from another laptop":  {1, 2, 1, order.Kept, "", "", Waiting, false},
		"on trial":             {2, 1, 2, order.Trial, "", "", Waiting, false},
		"lost by the centre":   {2, 1, 1, order.Kept, "", "", Drifted, false},
		"kept before the loss": {2, 1, 2, order.Kept, "", "", Current, false},
		"reverted":             {2, 2, 2, order.Reverted, "", fleet.DriftCode, Drifted, false},
		"changed":              {2, 2, 2, order.Kept, "", fleet.DriftCode, Drifted, true},
		"overwritten":          {2, 2, 2, order.Kept, order.Overwritten, "", Drifted, true},
		"restored":             {2, 2, 2, order.Rejected, order.ErrOtherCluster.Error(), "", Drifted, false},
	} {
		o := Orders{Sent: map[string]*Sent{order.Apply: {Serial: c.sent}}, Held: map[string]order.Header{order.Apply: {Serial: c.held}}, Report: &api.FleetReport{
			Quorum: true, OrderSerial: new(api.Int64(c.reported)), Notes: []string{c.note},
			Orders: []api.FleetOrder{{Kind: order.Apply, Serial: api.Int64(c.reported), State: c.state, Cause: c.cause}},
		}}
		if got, reason := o.State(); got != c.want || o.Undone(order.Apply) != c.undone {
			t.Errorf("%s: %s (%s), undone=%t", name, got, reason, o.Undone(order.Apply))
		}
	}
}

func TestEachLostOrderIsNamed(t *testing.T) {
	sent := map[string]*Sent{order.Apply: {Serial: 2}, order.Rotate: {Serial: 3}}
	o := Orders{Sent: sent, Held: map[string]order.Header{}, Report: &api.FleetReport{OrderSerial: new(api.Int64(1))}}
	if _, reason := o.State(); !strings.Contains(reason, "order 2 (apply) and order 3 (rotate)") {
		t.Error(reason)
	}
}

func TestAnOrderMustCoverWhatItReplaces(t *testing.T) {
	parts := func(tables ...api.SiteTable) []string {
		return PartsOf(order.Apply, &order.Body{Site: &api.SiteRequest{Tables: tables}})
	}
	topic, link := api.SiteTable{Kind: "topic"}, api.SiteTable{Kind: "fleet", Values: map[string]string{"interval": "1m"}}
	for _, c := range []struct{ waiting, next, want []string }{
		{parts(topic), parts(topic, link), nil},
		{parts(topic, link), parts(topic), parts(link)},
		{parts(topic), parts(link), parts(topic)},
		{nil, parts(link), parts(topic)},
	} {
		if got := (&Sent{Parts: c.waiting}).Discarded(order.Apply, c.next); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	o := Orders{Sent: map[string]*Sent{order.Link: {Serial: 1, Parts: parts(link)}, order.Apply: {Serial: 2, Parts: parts(topic, link)}}}
	if !o.Undone(order.Link) || o.Undone(order.Apply) {
		t.Error("only the earlier order is undone")
	}
}
