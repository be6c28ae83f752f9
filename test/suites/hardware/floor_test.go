//go:build hardware

package hardware

import (
	"fmt"
	"testing"

	"cairn/test/image/machine"
)

func init() {
	ownPreparations["TestReleaseBelowTheFloor"] = releaseImage("5dc0186c", "below-floor.img")
}

// A cluster of the release 5dc0186c refuses this build: the first machine fails its trial before
// its node opens the data, and rolls back. The other machine is not updated, and the cluster
// serves.
func TestReleaseBelowTheFloor(t *testing.T) {
	t.Parallel()
	s, file := newShop(t, 2), bundled(t, built("cairn-amd64.img"))
	var all []*vm
	for range 2 {
		v := newVM(t, machine.Config{Disk: diskOf(t, flashedFile(t, built("below-floor.img"), forEarlierRelease(s.settings)), gigabyte)})
		v.on()
		all = append(all, v)
	}
	all[0].serves()
	all[1].serves()
	a := all[0].adminWith("cairn-5dc0186c", s.settings)
	all[0].use("-keep", "before")
	count := func(text string) int { return all[0].reported(text) + all[1].reported(text) }
	opened := func() int { return count(`msg="ensemble opened"`) + count(`msg="opened the znodes"`) } // by either release
	openedBefore := opened()

	_, err := a.try("cluster", "update", file)
	wantText(t, fmt.Sprint(err), "rolled back to version 5dc0186c", "update every machine to release b0ad1b00 first")
	for _, v := range all {
		v.serves()
		v.use("-find", "before")
		wantText(t, a.at(v).run("machine", "status"), "version 5dc0186c")
	}
	all[1].use("-keep", "after")
	if trials, opens := count(onTrial), opened()-openedBefore; trials != 1 || opens != 1 {
		t.Errorf("%d trials and %d opened ensembles; want one trial, and one ensemble after its rollback", trials, opens)
	}
}
