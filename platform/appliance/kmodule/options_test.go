package kmodule

import (
	"strings"
	"testing"
)

func TestOptionsForAModule(t *testing.T) {
	many := strings.Repeat(",174c:55aa:u", 12)
	for _, c := range []struct{ line, module, want string }{
		{"quiet usb-storage.quirks=46f4:0001:u\n", "usb_storage", `quirks="46f4:0001:u"`},
		{"nvme_core.io-timeout=255 nvme.noacpi nvme_core.b=", "nvme_core", `io_timeout="255" b=""`},
		{"nvme_core.a=1 nvme.noacpi root=nvme.a", "nvme", "noacpi"},
		{`m.a="x y" "m.b=z m.c=1" -- m.d=1`, "m", `a="x y" b="z m.c=1"`},
		{"usb-storage.quirks=1:1:u usb_storage.quirks=2:2:", "usb_storage", `quirks="2:2:,1:1:u" quirks="2:2:,1:1:u"`},
		{"usb-storage.quirks=" + many[1:], "usb_storage", `quirks="` + many[1:120] + `"`},
	} {
		if got := ParseOptions(c.line).For(c.module); got != c.want {
			t.Errorf("%q: %s gets %s, want %s", c.line, c.module, got, c.want)
		}
	}
	if o := ParseOptions("modprobe.blacklist=uas,cdc-ncm"); !o.Blocks("cdc_ncm") || o.Blocks("cdc") {
		t.Error("the blacklist is misread")
	}
}

func FuzzOptions(f *testing.F) {
	f.Add(`m.a="x y" m.b -- "`)
	f.Fuzz(func(t *testing.T, line string) {
		if got := ParseOptions(line).For("m"); strings.Count(got, `"`)%2 != 0 || strings.Contains(got, "\x00") {
			t.Errorf("the kernel cannot read %q", got)
		}
	})
}
