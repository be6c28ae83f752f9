package discovery

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"strings"
)

// portUsers returns the inodes of the sockets bound to the mDNS port at the wildcard address. These
// are the sockets that receive unicast mDNS packets.
func portUsers() ([]string, error) {
	var inodes []string
	for _, table := range []string{"/proc/self/net/udp", "/proc/self/net/udp6"} {
		f, err := os.Open(table)
		if errors.Is(err, fs.ErrNotExist) && table == "/proc/self/net/udp6" {
			continue // a kernel without IPv6
		}
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			// sl local_address rem_address st queues timer retransmits uid timeout inode …
			fields := strings.Fields(lines.Text())
			if len(fields) > 9 && strings.Trim(fields[1], "0") == ":14E9" {
				inodes = append(inodes, fields[9])
			}
		}
		err = errors.Join(lines.Err(), f.Close())
		if err != nil {
			return nil, err
		}
	}
	return inodes, nil
}
