//go:build hardware

package hardware

import (
	"testing"

	"cairn/test/image/machine"
)

// A second disk that nobody has named is left alone.
func TestDisksThatAreNotNamedStayUnchanged(t *testing.T) {
	settings, other := managed(t), blank(gigabyte)
	other.Record()
	v := newVM(t, machine.Config{Drives: []*machine.Drive{usb("stick", flashed(t, settings)), nvme("ssd", other)}})
	v.on()
	v.serves()
	v.use()
	v.admin(settings).run("machine", "status")
	v.off()
	if writes := other.Written(other.Size()); len(writes) > 0 {
		t.Errorf("the other disk got %d writes", len(writes))
	}
}
