package unixsocket

import (
	"net"
	"strings"
	"testing"
)

func TestPeerIsKnownOnlyWhileItHasTheConnectionOpen(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			continue // the machine has no IPv6
		}
		defer l.Close()
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		client, server := c.LocalAddr().(*net.TCPAddr).AddrPort(), l.Addr().(*net.TCPAddr).AddrPort()
		if !PeerMayOpen("", client, server) {
			t.Errorf("%s: the node's own user is refused", address)
		}
		c.Close()
		if uid, err := ownerOf(client, server); err == nil {
			t.Errorf("%s: a closed connection belongs to user %d", address, uid)
		}
	}
}

func FuzzFindOwner(f *testing.F) {
	f.Add("   1: 0100007F:A001 0100007F:2580 01 00000000:00000000 00:00000000 00000000  1000        0 4711 1\n")
	f.Add("   1: 0100007F:A001 0100007F:2580 06 00000000:00000000 03:00000EF1 00000000     0        0 0 3\n")
	f.Fuzz(func(t *testing.T, table string) {
		const local, remote = "0100007F:A001", "0100007F:2580"
		if _, err := findOwner(strings.NewReader(table), local, remote); err == nil && !strings.Contains(table, local+" "+remote) {
			t.Errorf("found an owner in %q", table)
		}
	})
}
