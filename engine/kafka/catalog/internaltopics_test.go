package catalog

import (
	"cmp"
	"reflect"
	"strings"
	"testing"
)

func TestRulesOfInternalTopics(t *testing.T) {
	type kind struct{ internal, hidden, protected bool }
	for name, want := range map[string]kind{
		"":                         {},
		"orders":                   {},
		"cairn-audit":              {},
		"__consumer_offsets2":      {},
		"__consumer_offsets":       {internal: true, hidden: true},
		"__transaction_state":      {internal: true, hidden: true},
		"__mqtt":                   {},
		"__cairn_mqtt":             {internal: true, hidden: true, protected: true},
		"__cairn_transform_models": {hidden: true, protected: true},
		"__cairn_transform.a.1":    {hidden: true, protected: true},
	} {
		if got := (kind{IsInternal(name), IsHidden(name), IsProtected(name)}); got != want {
			t.Errorf("%q is %+v, want %+v", name, got, want)
		}
	}
}

func TestRowsOfInternalTopicsAreConsistent(t *testing.T) {
	for _, r := range internalTopics {
		prefix := cmp.Or(r.Protection, &Protection{}).Prefix
		switch name := cmp.Or(r.Name, prefix); {
		case name == "" || !strings.HasPrefix(name, prefix):
			t.Errorf("%+v needs a name or a prefix, and they must agree", r)
		case !reflect.DeepEqual(RulesOf(name), r):
			t.Errorf("an earlier row covers %s", name)
		case r.Hidden && !strings.HasPrefix(name, ReservedPrefix):
			t.Errorf("%s is hidden, so it must begin with %s", name, ReservedPrefix)
		case !r.Hidden && (r.Protection != nil || r.Coordinator != ""):
			t.Errorf("%s must be hidden, or any client could produce to it", name)
		case (r.Coordinator == "") == (r.Partitions == 0):
			t.Errorf("%s needs either a coordinator or a partition count", name)
		}
	}
}
