package machine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// LAN is a network with a DHCP server, in the caller's network namespace. The caller is in it too.
type LAN struct {
	mu     sync.Mutex // protects placed
	placed int
}

// Place is where a machine is plugged in.
type Place struct{ Tap, MAC, Address string }

// network of the LAN: one for documentation, which nobody has (RFC 5737).
const network = "192.0.2"

// UnusedAddress is on the LAN, and no machine gets it by DHCP.
const UnusedAddress = network + ".5"

// machinesMax is how many a LAN has room for.
const machinesMax = 120

// NewLAN makes the only LAN of a network namespace. Its DHCP server ends with the caller's process
// namespace. dir gets the server's files.
func NewLAN(dir string) (*LAN, error) {
	if err := ip("link set lo up\nlink add lan type bridge\naddr add " + network + ".1/24 dev lan\nlink set lan up\n"); err != nil {
		return nil, err
	}
	args := []string{
		"--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--port=0", "--user=root", "--keep-in-foreground", "--interface=lan", "--bind-interfaces", "--no-ping", "--log-dhcp",
		"--log-facility=" + filepath.Join(dir, "dhcp.log"), "--dhcp-leasefile=" + filepath.Join(dir, "leases"), "--pid-file=" + filepath.Join(dir, "dhcp.pid"),
		"--dhcp-range=" + network + ".10,static,1h", "--dhcp-option=option:router," + network + ".1",
	}
	for number := 1; number <= machinesMax; number++ {
		p := place(number)
		args = append(args, fmt.Sprintf("--dhcp-host=%s,%s", p.MAC, p.Address))
	}
	server := exec.Command("dnsmasq", args...)
	server.Stderr = os.Stderr
	return &LAN{}, server.Start()
}

func place(number int) Place {
	return Place{fmt.Sprintf("tap%d", number), fmt.Sprintf("52:54:00:00:00:%02x", number), fmt.Sprintf("%s.%d", network, 100+number)}
}

// Plug gives a machine its place.
func (l *LAN) Plug() (Place, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.placed++
	if l.placed > machinesMax {
		return Place{}, fmt.Errorf("the LAN has room for %d machines", machinesMax)
	}
	p := place(l.placed)
	return p, ip(fmt.Sprintf("tuntap add dev %s mode tap\nlink set %s master lan up\n", p.Tap, p.Tap))
}

// ip runs commands of ip(8).
func ip(commands string) error {
	c := exec.Command("ip", "-batch", "-")
	c.Stdin = strings.NewReader(commands)
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("ip: %w: %s", err, out)
	}
	return nil
}
