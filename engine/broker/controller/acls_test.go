package controller

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"cairn/engine/auth/acl"
	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
)

func reader(topic string) acl.Binding {
	return acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: topic, Principal: "User:anna", Host: "*", Operation: acl.Read, Permission: acl.Allow}
}

func named(name *string) acl.Filter {
	return acl.Filter{Type: acl.Topic, Pattern: acl.Match, Name: name, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
}

// leading is a room whose controller works.
func leading(t *testing.T) *rig {
	r := newRig(1, Config{})
	r.tree.Register(catalog.Registration{Path: catalog.BrokerPath(0), Data: catalog.EncodeBroker(&catalog.Broker{Incarnation: incarnation})}, func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	})
	r.tree.lead(true)
	r.settle()
	return r
}

func (r *rig) grant(acls ...acl.Binding) (results []ACLResult) {
	r.c.CreateACLs(acls, func(got []ACLResult) { results = slices.Clone(got) })
	r.settle()
	return results
}

func (r *rig) revoke(filters ...acl.Filter) (results []DeletedACLs) {
	r.c.DeleteACLs(filters, func(got []DeletedACLs) { results = slices.Clone(got) })
	r.settle()
	return results
}

func (r *rig) acls() int { return r.catalog.Current().ACLs.Len() }

func TestACLsComeAndGo(t *testing.T) {
	r := leading(t)
	bad := reader("x")
	bad.Principal = "anna"
	got := r.grant(reader("a"), bad, reader("a"), reader("b"))
	if len(got) != 4 || got[0].Err != nil || !errors.Is(got[1].Err, kerr.InvalidRequest) || got[2].Err != nil || got[3].Err != nil || r.acls() != 2 {
		t.Fatalf("%v, and %d ACLs", got, r.acls())
	}
	if again := r.grant(reader("a")); len(again) != 1 || again[0].Err != nil || r.acls() != 2 {
		t.Fatalf("made twice: %v, and %d ACLs", again, r.acls())
	}
	a := "a"
	deleted := r.revoke(named(&a), acl.Filter{Type: 99}, named(nil))
	if len(deleted) != 3 || !slices.Equal(deleted[0].ACLs, []acl.Binding{reader("a")}) || !errors.Is(deleted[1].Err, kerr.InvalidRequest) || len(deleted[2].ACLs) != 2 || r.acls() != 0 {
		t.Fatalf("%v, and %d ACLs are left", deleted, r.acls())
	}
}

// A cluster that is full of ACLs says so, and can be emptied: by more than one multi, of which one
// gets lost.
func TestFullOfACLs(t *testing.T) {
	r := leading(t)
	acls := make([]acl.Binding, aclsMax+1)
	for i := range acls {
		acls[i] = reader(fmt.Sprint("t", i))
	}
	got := r.grant(acls...)
	if i := slices.IndexFunc(got, func(r ACLResult) bool { return r.Err != nil }); i != aclsMax || !errors.Is(got[i].Err, kerr.PolicyViolation) || r.acls() != aclsMax {
		t.Fatalf("number %d is refused, and there are %d", i, r.acls())
	}
	multis := 0
	r.tree.fail = func([]catalog.Op) (error, bool) {
		if multis++; multis == 3 {
			return catalog.ErrUncertain, false
		}
		return nil, true
	}
	for _, result := range r.revoke(named(nil), named(nil)) {
		if len(result.ACLs) != aclsMax && result.Err == nil {
			t.Errorf("%d ACLs are said to be deleted", len(result.ACLs))
		}
	}
	if r.acls() != 0 || multis < 4 || r.tree.largest > multiOpsMax+1 {
		t.Errorf("%d ACLs are left after %d multis of up to %d operations", r.acls(), multis, r.tree.largest)
	}
}
