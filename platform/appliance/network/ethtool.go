package network

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/settings"
)

// tune applies an interface's features whenever it has come up, because a driver may forget them.
func (n *Network) tune(p *port) {
	p.tuned = p.tuned && p.Up
	if p.Parent == "" && p.carrier && !p.tuned {
		err := disableFeatures(p.Name, n.config.Settings.Of(p.Name, p.mac))
		n.problem(p.Name+": features", err)
		p.tuned = err == nil
	}
}

// disableFeatures turns off the features of an interface that its settings name. They stay off until the
// next boot. A driver that lacks a feature is no error.
func disableFeatures(name string, c settings.Card) (err error) {
	if c.Offloads != nil && !*c.Offloads {
		for _, command := range []uint32{unix.ETHTOOL_STSO, unix.ETHTOOL_SGSO, unix.ETHTOOL_SGRO, unix.ETHTOOL_SSG} {
			err = errors.Join(err, ethtool(name, []uint32{command, 0}))
		}
	}
	if c.EEE != nil && !*c.EEE {
		const words, enabled = 10, 5 // struct ethtool_eee, and its field eee_enabled
		eee := [words]uint32{unix.ETHTOOL_GEEE}
		err = errors.Join(err, ethtool(name, eee[:]))
		if eee[enabled] != 0 { // a change restarts the link
			eee[0], eee[enabled] = unix.ETHTOOL_SEEE, 0
			err = errors.Join(err, ethtool(name, eee[:]))
		}
	}
	if err != nil {
		return fmt.Errorf("%s: disable EEE or offloads: %w", name, err)
	}
	return nil
}

// ethtool runs the command in the first word of data (include/uapi/linux/ethtool.h).
func ethtool(name string, data []uint32) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }() // nothing is written
	request := struct {
		name [unix.IFNAMSIZ]byte
		data *uint32
		_    [24]byte // the rest of struct ifreq
	}{data: &data[0]}
	copy(request.name[:], name)
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request)))
	if errno != 0 && errno != unix.EOPNOTSUPP && errno != unix.EPROTONOSUPPORT {
		return errno
	}
	return nil
}
