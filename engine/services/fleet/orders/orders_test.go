package orders

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/centreclient"
)

// owner seals orders for one site.
type owner struct {
	signer    *order.Signer
	recipient string
	header    order.Header
	body      order.Body
}

func newOwner() (owner, *order.Receiver) {
	secret, public, _ := order.NewKey()
	identity, recipient, _ := order.NewIdentity()
	signer, _ := order.NewSigner(secret)
	header := order.Header{Site: "shop", ClusterID: "c", CentreID: "centre", Kind: order.Apply}
	return owner{signer, recipient, header, order.Body{Site: &api.SiteRequest{}}},
		&order.Receiver{Site: "shop", ClusterID: "c", CentreID: "centre", Keys: []string{public}, Identity: identity}
}

func (o owner) send(serial int64, id string) centreclient.Delivery {
	o.header.Serial, o.header.ID = serial, id
	sealed, err := o.signer.Seal(o.header, &o.body, o.recipient)
	return centreclient.Delivery{Sealed: sealed, Err: err}
}

func TestOnlyANewerGenuineOrderIsAdmitted(t *testing.T) {
	genuine, receiver := newOwner()
	retired, _ := newOwner()
	otherSite, otherCluster, retiredElsewhere, otherIdentity, empty := genuine, genuine, retired, genuine, genuine
	otherSite.header.Site, otherSite.header.ClusterID = "depot", "d"
	otherCluster.header.ClusterID, retiredElsewhere.header.ClusterID = "d", "d"
	otherIdentity.recipient, empty.body = retired.recipient, order.Body{}
	restored, restoredEmpty, anyCentre := genuine, empty, genuine
	restored.header.CentreID, restoredEmpty.header.CentreID, anyCentre.header.CentreID = "former", "former", ""
	current := otherSite.send(7, "a") // the site has been renamed since
	last := record{Serial: 7, ID: "a", Digest: order.Sum(current.Sealed)}
	const runs, ignored = "runs", ""
	for name, c := range map[string]struct {
		delivery centreclient.Delivery
		want     any
	}{
		"the next serial":            {genuine.send(8, "b"), runs},
		"the same content later":     {genuine.send(8, "a"), runs},
		"the same serial":            {genuine.send(7, "b"), order.ErrReplayed},
		"an older serial":            {genuine.send(6, "b"), order.ErrReplayed},
		"the current record":         {current, ignored},
		"sent twice":                 {genuine.send(7, "a"), ignored},
		"no record":                  {centreclient.Delivery{}, ignored},
		"unreadable":                 {centreclient.Delivery{Err: io.ErrUnexpectedEOF}, io.ErrUnexpectedEOF},
		"retired key, newer":         {retired.send(8, "b"), order.ErrKey},
		"retired key, sent twice":    {retired.send(7, "a"), ignored},
		"retired key, older":         {retired.send(6, "b"), order.ErrReplayed},
		"retired key, other cluster": {retiredElsewhere.send(8, "b"), order.ErrOtherCluster},
		"other cluster":              {otherCluster.send(8, "b"), order.ErrOtherCluster},
		"other site":                 {otherSite.send(7, "a"), order.ErrOtherSite},
		"other identity":             {otherIdentity.send(8, "b"), order.Refused},
		"empty body":                 {empty.send(8, "b"), order.Cancelled},
		"from the centre's backup":   {restored.send(8, "b"), ignored},
		"a restored cancellation":    {restoredEmpty.send(8, "b"), order.Cancelled},
		"names no centre":            {anyCentre.send(8, "b"), runs},
	} {
		a, rejection := admit(receiver, order.Apply, c.delivery, last)
		got := rejection.Cause
		if a != nil && a.body != nil {
			got += runs
		} else if a != nil {
			got += a.state()
		}
		if got != fmt.Sprint(c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOrderThatIsNotYetStoredFencesOlderOnes(t *testing.T) {
	o, receiver := newOwner()
	r := Runner{stored: map[string]record{order.Apply: {Serial: 5}}, arrived: map[string]*arrival{}, rejected: map[string]api.FleetOrder{}}
	type state struct {
		pending, rejected int64
		waits, reportDue  bool
	}
	for _, step := range []struct {
		serial int64
		want   state
	}{
		{4, state{0, 4, true, true}},
		{8, state{8, 0, false, true}},
		{7, state{8, 7, true, true}},
		{7, state{8, 7, true, false}},
		{9, state{9, 0, false, true}},
	} {
		r.waits = map[string]string{order.Apply: "for the earlier order"}
		r.receive(receiver, order.Apply, o.send(step.serial, "a"))
		got := state{0, int64(r.rejected[order.Apply].Serial), len(r.waits) > 0, r.changed.Swap(false)}
		if _, a := r.latest(order.Apply); a != nil {
			got.pending = a.Serial
		}
		if got != step.want {
			t.Errorf("after serial %d: got %+v, want %+v", step.serial, got, step.want)
		}
	}
}

func TestForgettingDropsUnstoredOrdersThatChangeTheSite(t *testing.T) {
	r := Runner{arrived: map[string]*arrival{}}
	for _, kind := range order.Kinds() {
		r.arrived[kind] = &arrival{}
	}
	r.Forget()
	if got := slices.Sorted(maps.Keys(r.arrived)); !slices.Equal(got, []string{order.Acknowledge, order.Diagnose, order.Diff}) {
		t.Errorf("%v remain", got)
	}
}

func TestStoredOrderReplacesArrivalsUpToItsSerial(t *testing.T) {
	for serial, remains := range map[int64]bool{6: false, 7: false, 8: true} {
		r := Runner{arrived: map[string]*arrival{order.Diff: {record: record{Serial: serial}}}}
		r.follow(table.Rows{order.Diff: {Data: table.EncodeJSON(record{Serial: 7})}})
		if stored, a := r.latest(order.Diff); stored.Serial != 7 || (a != nil) != remains {
			t.Errorf("serial %d: stored %+v, pending %+v", serial, stored, a)
		}
	}
}
