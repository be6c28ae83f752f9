package doctor

import (
	"errors"
	"strings"
	"testing"
)

func TestKeyIndexFindings(t *testing.T) {
	d := &diagnosis{}
	d.keyIndexes(nil)
	d.keyIndexes([]KeyIndex{{Partition: "a-0", Behind: 5}, {Partition: "b-1", Err: errors.New("disk full")}, {Partition: "a-1", Behind: 7}})
	if f := d.found; len(f) != 2 || f[0].Grade != Bad || !strings.Contains(f[0].Text, "1 partition (b-1)") || !strings.HasSuffix(f[0].Text, "disk full") ||
		f[1].Grade != Note || !strings.Contains(f[1].Text, "2 partitions (a-0, a-1), with 12 offsets") {
		t.Errorf("%+v", f)
	}
}
