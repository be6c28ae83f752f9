package seglog

import (
	"slices"
	"testing"

	"cairn/engine/storage/journal"
	"cairn/platform/vfs"
)

// withoutJournalFile returns a disk after a power failure, on which a live journal file is missing.
func withoutJournalFile(t *testing.T) *vfs.Mem {
	t.Helper()
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	r.produce(logs...)
	image := mem.CrashStrict()
	if err := image.Remove("/data/" + journal.Name + "0"); err != nil {
		t.Fatal(err)
	}
	return image.CrashAll()
}

func TestAPowerFailureDoesNotHideAJournalLoss(t *testing.T) {
	damaged := withoutJournalFile(t)
	for n, opened := 1, false; !opened; n++ {
		image := damaged.CrashAll()
		image.CrashAtSync(n)
		_, err := newRig(t, image, 2)
		opened = err == nil
		if !restartOn(t, image.CrashStrict(), 3).dir.Journal.Loss().Pending() {
			t.Fatalf("no loss is reported after a power failure at sync %d", n)
		}
	}
}

func TestAJournalLossIsKeptUntilItIsAccepted(t *testing.T) {
	mem := withoutJournalFile(t)
	j := &restartOn(t, mem, 2).dir.Journal
	restart := func(err error) *JournalLoss {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		mem = mem.CrashStrict()
		j = &restartOn(t, mem, 2).dir.Journal
		return j.Loss()
	}
	if loss := restart(j.SettleLoss([]string{"b", "a", "b"})); loss == nil || loss.Pending() || !slices.Equal(loss.Topics, []string{"a", "b"}) {
		t.Fatalf("the settled loss is %+v", loss)
	}
	if loss := restart(j.AcceptLoss("a")); loss == nil || !slices.Equal(loss.Topics, []string{"b"}) {
		t.Fatalf("the loss is %+v after one topic was accepted", loss)
	}
	garbled := mem.CrashStrict()
	editFile(t, garbled, "/data/"+nameJournalLoss, 0, func(b []byte) { clear(b) })
	if !restartOn(t, garbled, 2).dir.Journal.Loss().Pending() {
		t.Error("an unreadable report does not count as a loss")
	}
	if loss := restart(j.AcceptLoss("b")); loss != nil {
		t.Errorf("the loss is %+v after all topics were accepted", loss)
	}
}
