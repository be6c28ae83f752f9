package unlock

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/vault"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var ownerKey = settings.NewRecoveryKey()

func address(node int32) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(node)}) }

// pair returns the partitions of nodes 1 and 2, which unlock each other.
func pair(t *testing.T) (map[int32]*os.File, status.Roster) {
	files, vaults := map[int32]*os.File{}, map[int32]*vault.Vault{}
	r := status.Roster{Members: []int32{1, 2}, Machines: map[int32]status.Enrolment{}}
	for _, node := range r.Members {
		files[node] = must(os.Create(filepath.Join(t.TempDir(), "partition")))
		t.Cleanup(func() { files[node].Close() })
		files[node].Truncate(luks.DataOffset)
		fill := func(*vault.Vault) error { return nil }
		vaults[node] = must(vault.Format(files[node], vault.Formatting{Cipher: luks.AES, RecoveryKey: ownerKey, Fill: fill}))
	}
	for _, node := range []int32{1, 2, 1, 2} {
		must(0, vaults[node].Enrol(node, r))
		e := vaults[node].Enrolment()
		e.Addresses = []netip.Addr{address(node)}
		r.Machines[node] = e
	}
	return files, r
}

func TestLockedPeers(t *testing.T) {
	files, roster := pair(t)
	holder, at := must(vault.Open(files[2])), address(2)
	server := httptest.NewServer((&Server{Vault: holder, Log: slog.New(slog.DiscardHandler), Seen: func(string, netip.Addr) {}}).Handler())
	defer server.Close()
	c := &Client{Dial: func(_ context.Context, network, to string) (net.Conn, error) {
		if to != netip.AddrPortFrom(at, Port).String() {
			return nil, errors.New("no route")
		}
		return net.Dial(network, server.Listener.Addr().String())
	}}
	try := func(want string) {
		t.Helper()
		c.Vault = must(vault.Open(files[1]))
		by, reasons := c.Try(t.Context())
		if got := fmt.Sprint(by, reasons); !strings.HasPrefix(got, want) || c.Vault.Locked() != (by == 0) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	try("2 []")
	if !c.IsLocked(t.Context(), roster.Machines[2]) || c.IsLocked(t.Context(), roster.Machines[1]) {
		t.Error("only node 2 is on and locked")
	}
	at = address(77)
	try("0 [node 2 does not respond on TCP port 9602 of 192.0.2.2]")
	c.Hint(holder.Record().ID, at)
	try("2 []")
	roster.Members = []int32{2}
	must(0, holder.Enrol(2, roster))
	try("0 [node 2 has deleted its key")
}

func TestPage(t *testing.T) {
	files, _ := pair(t)
	v := must(vault.Open(files[1]))
	page := Page{Name: func() string { return "<till>" }, Reasons: func() []string { return []string{"a <b>"} }, Recover: v.Recover}.Handler()
	for _, c := range [][4]string{
		{"GET", "/ui/", "", "<li>A &lt;b&gt;.</li>"},
		{"GET", "/readyz", "", "503 "},
		{"POST", "/", "key=abc", "mistyped"},
		{"POST", status.Unlock, "{", "mistyped"},
		{"POST", "/", "key=" + string(settings.NewRecoveryKey()), "not the recovery key of this machine"},
		{"POST", "/", "key=+" + strings.ToUpper(string(ownerKey)), "&lt;till&gt; is unlocked"},
	} {
		r, w := httptest.NewRequest(c[0], c[1], strings.NewReader(c[2])), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		page.ServeHTTP(w, r)
		if got := fmt.Sprint(w.Code, w.Body); !strings.Contains(got, c[3]) || v.Locked() == strings.Contains(c[3], "unlocked") {
			t.Errorf("%q: %s", c, got)
		}
	}
}
