package unixsocket

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"cairn/platform/host"
)

// PeerMayOpen reports whether a TCP client on this machine runs as an account that may open the
// socket at path: root, the node's user, or a member of the socket's group. The addresses are those
// of the client's connection. It returns false if the account is unknown.
func PeerMayOpen(path string, client, server netip.AddrPort) bool {
	uid, err := ownerOf(client, server)
	if err != nil {
		return false
	}
	if uid == 0 || uid == os.Geteuid() {
		return true
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode()&0o020 == 0 {
		return false
	}
	account, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return false
	}
	groups, _ := account.GroupIds() // after an error, the account has no groups
	return slices.Contains(groups, fmt.Sprint(host.InodeOf(info).GID))
}

var errNoOwner = errors.New("no process has the connection open")

// ownerOf returns the user ID of the client's end of a connection (proc_net(5)). A client may use an
// IPv6 socket for an IPv4 address, as Java does.
func ownerOf(client, server netip.AddrPort) (int, error) {
	if client.Addr().Unmap().Is4() {
		if uid, err := ownerIn("/proc/self/net/tcp", tableAddress(client, 4), tableAddress(server, 4)); err == nil {
			return uid, nil
		}
	}
	return ownerIn("/proc/self/net/tcp6", tableAddress(client, 16), tableAddress(server, 16))
}

func ownerIn(table, local, remote string) (int, error) {
	f, err := os.Open(table)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return findOwner(f, local, remote)
}

// findOwner searches a table of sockets. A socket that its process has closed has no inode, and the
// kernel lists it with root's user ID, so it must not count.
func findOwner(table io.Reader, local, remote string) (int, error) {
	const uidField, inodeField = 7, 9
	pair, lines := " "+local+" "+remote+" ", bufio.NewScanner(table)
	for lines.Scan() {
		if !strings.Contains(lines.Text(), pair) {
			continue
		}
		if fields := strings.Fields(lines.Text()); len(fields) > inodeField && fields[inodeField] != "0" {
			return strconv.Atoi(fields[uidField])
		}
	}
	return 0, errors.Join(errNoOwner, lines.Err())
}

// tableAddress formats an address of 4 or 16 bytes as the kernel does, in words of the native byte
// order.
func tableAddress(a netip.AddrPort, size int) string {
	var text strings.Builder
	all := a.Addr().As16()
	for word := range slices.Chunk(all[len(all)-size:], 4) {
		fmt.Fprintf(&text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", &text, a.Port())
}
