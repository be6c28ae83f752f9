package resource

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	v1 "cairn/engine/api"
)

func accept(string, Values, Values) error { return nil }

var testKinds = []*Kind{
	{Name: "kept", Resolve: accept, Leave: Keep, Loss: OnDeletion("records")},
	{
		Name: "removed", Resolve: accept, First: func(v Values) bool { return v["v"] == "first" },
		Secret: func(_ Values, key string) bool { return key == "password" },
	},
}

func randomFile(r *rand.Rand) (tables []v1.SiteTable) {
	for _, k := range testKinds {
		for _, n := range r.Perm(6)[:r.IntN(6)] {
			tables = append(tables, v1.SiteTable{Kind: k.Name, Name: fmt.Sprint(n), Values: Values{"v": fmt.Sprint(r.IntN(3))}})
		}
	}
	return tables
}

func perform(have State, changes []*Change) {
	for _, c := range changes {
		if have[c.Kind.Name][c.Name] = c.Want; c.Want == nil {
			delete(have[c.Kind.Name], c.Name)
		}
	}
}

// After any series of interrupted files, one complete apply leaves nothing of them but what is kept.
func TestInterruptedAppliesConverge(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		have, owned := State{"kept": {}, "removed": {"foreign": {"v": "x"}}}, Record{}
		for range r.IntN(5) {
			p := NewPlan(testKinds, randomFile(r), have, owned)
			owned = owned.Begin(p)
			perform(have, p.Changes[:r.IntN(len(p.Changes)+1)])
		}
		want := State{"kept": maps.Clone(have["kept"]), "removed": {"foreign": {"v": "x"}}}
		file := randomFile(r)
		for _, table := range file {
			want[table.Kind][table.Name] = table.Values
		}
		p := NewPlan(testKinds, file, have, owned)
		perform(have, p.Changes)
		owned = owned.Finish(testKinds, p, have)
		if !reflect.DeepEqual(have, want) || !reflect.DeepEqual(p.After, want) {
			t.Fatalf("seed %d: got %v, planned %v, want %v", seed, have, p.After, want)
		}
		if len(owned) != len(file) || len(owned.Pending())+len(owned.Drifted(testKinds, have)) > 0 {
			t.Fatalf("seed %d: the record is %v for %v", seed, owned, file)
		}
		for _, tables := range [][]v1.SiteTable{file, Export(testKinds, have)} {
			if again := NewPlan(testKinds, tables, have, owned); again.Changes != nil || again.Faults != nil {
				t.Fatalf("seed %d: a second plan has %+v", seed, again)
			}
		}
	}
}

func TestOrderLossesAndSecrets(t *testing.T) {
	have := State{"kept": {"doomed": {}, "left": {}}, "removed": {"a": {"v": "first"}, "b": {}}}
	owned := Record{"kept/left": "x", "removed/a": "x", "removed/b": "x", "future/x": "x"}
	p := NewPlan(testKinds, []v1.SiteTable{
		{Kind: "removed", Name: "c", Values: Values{"password": "hunter2"}},
		{Kind: "removed", Name: "d", Values: Values{"v": "first"}},
		{Kind: "kept", Name: "doomed", Values: Values{"absent": "true"}},
		{Kind: "kept", Name: "gone", Values: Values{"absent": "true"}},
		{Kind: "kept", Name: "new"},
	}, have, owned)
	var got []string
	for _, c := range p.Changes {
		got = append(got, fmt.Sprint(c.Action, " ", c.Resource, c.Fields, c.Loss))
	}
	want := []string{
		"create kept/new[]", "create removed/d[{v  first}]", "create removed/c[{password  [hidden]}]",
		"delete removed/b[]", "delete removed/a[]", "delete kept/doomed[]records", "release kept/left[]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if owned.Finish(testKinds, p, p.After)["future/x"] != "x" {
		t.Error("the record has lost the resource of an unknown kind")
	}
}

func TestTooManyResources(t *testing.T) {
	var tables []v1.SiteTable
	for i := range ResourcesMax + 1 {
		tables = append(tables, v1.SiteTable{Kind: "kept", Name: fmt.Sprint(i)})
	}
	if p := NewPlan(testKinds, tables, State{}, nil); len(p.Faults) != 1 || !strings.Contains(p.Faults[0].Message, "10000 resources") {
		t.Errorf("got %v", p.Faults)
	}
}

func TestAutomaticValuesAreNoDrift(t *testing.T) {
	kinds := []*Kind{{Name: "k", Resolve: accept, Automatic: Values{"limit": "8"}}}
	for _, c := range []struct {
		file, now string
		drifted   bool
	}{{"", "8", false}, {"8", "8", false}, {"", "4", true}, {"4", "8", true}, {"8", "", true}} {
		stateOf := func(limit string) State {
			values := Values{"limit": limit}
			Compact(values)
			return State{"k": {"a": values}}
		}
		applied, have := stateOf(c.file), stateOf(c.now)
		file := []v1.SiteTable{{Kind: "k", Name: "a", Values: applied["k"]["a"]}}
		owned := Record{}.Finish(kinds, NewPlan(kinds, file, applied, nil), applied)
		drifted, changes := owned.Drifted(kinds, have), NewPlan(kinds, file, have, owned).Changes
		if (len(drifted) > 0) != c.drifted || (len(changes) > 0) != c.drifted {
			t.Errorf("%+v: %v has drifted, and the plan has %d changes", c, drifted, len(changes))
		}
	}
}
