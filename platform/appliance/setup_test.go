package appliance

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/settings"
)

func TestOnlyAnEmptyMachineIsClaimable(t *testing.T) {
	for file, want := range map[string]bool{
		"data/leases": true, "card/cairn.log": true, "data/cairn.toml.tmp": true,
		"data/cairn.toml": false, "data/node": false, "data/site-file": false,
		"card/CAIRN.TOML.txt": false, "card/site.toml": false,
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{file: {}}); err != nil {
			t.Fatal(err)
		}
		why := whyNotClaimable(setupMode(fstest.MapFS{}), filepath.Join(dir, "data"), []string{filepath.Join(dir, "card")})
		if (why == "") != want {
			t.Errorf("with %s: %q, want claimable=%v", file, why, want)
		}
	}
	for mode, want := range map[string]bool{"code": true, "off": false, "": false, "of a later version": false} {
		image := fstest.MapFS{bundle.SetupFile: {Data: []byte(mode)}}
		if why := whyNotClaimable(setupMode(image), t.TempDir(), []string{t.TempDir()}); (why == "") != want {
			t.Errorf("mode %q: %q, want claimable=%v", mode, why, want)
		}
	}
	if whyNotClaimable(bundle.SetupOpen, t.TempDir(), nil) == "" {
		t.Error("a machine whose card may hold unread settings is claimable")
	}
}

func TestAClaimRestartsOnlyForTheMachinesOwnSettings(t *testing.T) {
	s := settings.Settings{Secret: "s", Admin: settings.Admin{Name: "a"}, Node: []byte("lan = true")}
	before := changesMachine(s)
	s.Network.HostName = "press"
	if before || !changesMachine(s) {
		t.Errorf("got %v without a host name, and %v with one", before, changesMachine(s))
	}
}
