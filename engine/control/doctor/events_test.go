package doctor

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

func TestAnOlderReleaseIsReportedIfATopicReliesOnTheNewOne(t *testing.T) {
	for _, c := range []struct {
		name, value string
		upgraded    []int32
		reported    bool
	}{
		{"cairn.append", "conditional", []int32{1, 2}, true},
		{"cairn.audit", "true", []int32{1, 2}, true},
		{"cairn.key.index", "true", []int32{1, 2}, false},
		{"cairn.audit", "true", []int32{1, 2, 3}, false},
	} {
		var changes []catalog.Change
		for _, id := range c.upgraded {
			data := catalog.EncodeBroker(&catalog.Broker{ID: id, Features: catalog.Features()})
			changes = append(changes, catalog.Change{Path: catalog.BrokerPath(id), Czxid: int64(id), Data: data})
		}
		f := wellFacts()
		f.Catalog = catalog.Project(catalogOf(map[string]string{c.name: c.value}, []int32{1, 2, 3}), catalog.Batch{Zxid: 10, Changes: changes})
		found := Diagnose(f)
		if slices.ContainsFunc(found, func(x Finding) bool { return x.Grade == Bad && strings.HasSuffix(x.Text, "stop these nodes: 3") }) != c.reported {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}
