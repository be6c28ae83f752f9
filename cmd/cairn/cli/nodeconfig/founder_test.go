package nodeconfig

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/configs"
	"cairn/engine/storage/datadir"
	"cairn/platform/discovery"
	"cairn/platform/loopback"
)

// settingsOf parses settings of the form "name=value name=value".
func settingsOf(t *testing.T, text string) *configs.Config {
	t.Helper()
	cfg := configs.Defaults()
	for _, setting := range strings.Fields(text) {
		name, value, _ := strings.Cut(setting, "=")
		if err := cfg.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	if err := cfg.Finish(); err != nil {
		t.Fatal(err)
	}
	return &cfg
}

func TestMachineFindsItsEntryWithASecret(t *testing.T) {
	own := []netip.Addr{netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.12")}
	lookup := func(_ context.Context, host string) ([]netip.Addr, error) {
		if host == "b.lan" || host == "all.lan" {
			return own[:1], nil
		}
		if host == "both.lan" {
			return []netip.Addr{own[0], netip.MustParseAddr("192.0.2.3")}, nil
		}
		a, err := netip.ParseAddr(host)
		return []netip.Addr{a}, err
	}
	for text, want := range map[string]Founder{
		"join=192.0.2.1:9601,192.0.2.2:9601":                             {2, ":9601"},
		"join=a.lan:9601,b.lan:9601":                                     {2, ":9601"},
		"join=192.0.2.1:9601,192.0.2.3:9601":                             {0, ":9601"},
		"join=192.0.2.2:9601":                                            {1, ":9601"},
		"join=b.lan:9601":                                                {1, ":9601"},
		"join=a.lan:9601,both.lan:9601":                                  {0, ":9601"},
		"join=all.lan:9601":                                              {0, ":9601"},
		"join=192.0.2.2:9601,192.0.2.12:9601":                            {0, ":9601"},
		"join=192.0.2.2:9601,192.0.2.12:9601 node=2":                     {2, "192.0.2.12:9601"},
		"join=192.0.2.2:9601,192.0.2.12:9601 link-listen=192.0.2.2:9601": {1, "192.0.2.2:9601"},
		"join=127.0.0.1:1,127.0.0.1:2 node=2":                            {2, "127.0.0.1:2"},
		"join=x.example:1,y.example:2 node=2":                            {2, ":2"},
		"join=x.example:1,y.example:2 node=2 link-listen=:9601":          {2, ":9601"},
		"join=x.example:1,y.example:2 link-advertise=Y.example:2":        {2, ":9601"},
		"join=a.lan:9601,b.lan:9601 link-advertise=y.example:2":          {0, ":9601"},
	} {
		cfg := settingsOf(t, "secret-file=s "+text)
		p := joinMatcher{addresses: cfg.Join, listen: cfg.LinkListen, given: cfg.NodeID, lookup: lookup, own: func() []netip.Addr { return own }}
		if got := p.founder(t.Context(), cfg, "b"); got != want {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
	if MayFound(settingsOf(t, "secret-file=s join=b.lan:9601 expect=0")) {
		t.Error("expect = 0 must only join")
	}
}

func TestNewStaticListOnTheNetworkNeedsASecret(t *testing.T) {
	if !loopback.InNamespace(t) {
		return
	}
	const (
		network, local  = "join=192.0.2.1:9601,192.0.2.2:9601 node=1", "join=127.0.0.1:1,localhost:2 node=1"
		earlier, latest = "", "network = \"login\"\n"
		onLoopback      = `{"disk": "d", "servers": "server.1=127.0.0.1:1:2"`
	)
	for _, c := range []struct {
		settings, release, member string
		want                      error
	}{
		{local + " lan=true", "", "", nil},
		{local + " link-listen=:1", "", "", errNeedsSecret},
		{network, "", "", errNeedsSecret},
		{network + " anonymous=true", "", "", errNeedsSecret},
		{"join=192.0.2.1:9601", "", "", errNeedsSecret},
		{network, earlier, `{"disk": "d"}`, nil},
		{network, latest, `{"disk": "d"}`, errNeedsSecret},
		{network, latest, `{"disk": "d", "servers": "server.1=192.0.2.1:1:2"}`, nil},
		{network, latest, onLoopback + `}`, errLeavesLoopback},
		{network, latest, onLoopback + `, "keys": {"Only": true}}`, nil},
	} {
		data := t.TempDir()
		if c.member != "" {
			err := errors.Join(os.Mkdir(filepath.Join(data, "ensemble"), 0o700),
				os.WriteFile(filepath.Join(data, "ensemble", "member.json"), []byte(c.member), 0o600),
				os.WriteFile(filepath.Join(data, datadir.File), []byte("format = 1\nid = 1\ncluster = \"MkU3OEVBNTcwNTJENDM2Qg\"\n"+c.release), 0o600))
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := CheckStaticList(t.Context(), settingsOf(t, c.settings), data, new(discovery.Network)); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
