package doctor

import (
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

// An interrupted drain leaves a node without replicas until an operator finishes or cancels it.
func TestDrainIsReported(t *testing.T) {
	d, s := &diagnosis{}, catalogOf(nil, []int32{1, 2, 3})
	d.brokers(s)
	// Node 7 was replaced. It is offline, so an operator can do nothing on it.
	d.brokers(catalog.Project(s, catalog.Batch{Zxid: 10, Changes: []catalog.Change{{Path: catalog.DrainsPath + "/2"}, {Path: catalog.DrainsPath + "/7"}}}))
	if f := d.found; len(f) != 1 || f[0].Grade != Note || !strings.HasPrefix(f[0].Text, "node 2 is draining") {
		t.Errorf("%+v", f)
	}
}
