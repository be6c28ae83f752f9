package configs

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// AddressList is a list of addresses, which a file may also write as one text, as flags and
// variables do.
type AddressList []string

// UnmarshalTOML implements toml.Unmarshaler.
func (l *AddressList) UnmarshalTOML(value any) error {
	*l = nil
	if text, ok := value.(string); ok {
		*l = AddressList{text} // taken apart with the others
		return nil
	}
	list, ok := value.([]any)
	for _, one := range list {
		text, is := one.(string)
		ok = ok && is
		*l = append(*l, text)
	}
	if !ok {
		return fmt.Errorf("want a list of host:port addresses, as in [\"node-1.lan:9601\", \"node-2.lan:9601\"]")
	}
	return nil
}

// inTheClear are the schemes that an address may have in front, as browsers, clients and other
// settings write them.
var inTheClear = []string{"http", "plaintext", "kafka", "zookeeper", "zk", "tcp"}

// Addresses takes addresses apart as people have them: with commas, blanks or both between, a comma
// at the end, a scheme in front of each, and a path behind. One without a port gets port, where
// that is not empty. The path is a ZooKeeper client's chroot, which stands once behind all of them
// (ConnectStringParser), or behind each; it is empty or begins with a slash.
func Addresses(text, port string) (addresses []string, chroot string, err error) {
	for _, one := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		address, path, err := cleanAddress(one, port)
		if err != nil {
			return nil, "", err
		}
		if path != "" && chroot != "" && path != chroot {
			return nil, "", fmt.Errorf("%q has two different chroot paths, %s and %s: want the same path for all addresses", text, chroot, path)
		}
		if path != "" {
			chroot = path
		}
		addresses = append(addresses, address)
	}
	return addresses, chroot, nil
}

func cleanAddress(text, port string) (address, path string, err error) {
	address = text
	if scheme, rest, ok := strings.Cut(text, "://"); ok {
		if !slices.Contains(inTheClear, strings.ToLower(scheme)) {
			return "", "", fmt.Errorf("%q has the unsupported scheme %s://; want host:port", text, scheme)
		}
		address = rest
	}
	address, path, _ = strings.Cut(address, "/")
	if path = strings.Trim(path, "/"); path != "" {
		path = "/" + path
	}
	if _, _, err := net.SplitHostPort(address); err == nil || port == "" || address == "" {
		return address, path, nil
	}
	host := strings.Trim(address, "[]")
	if _, err := netip.ParseAddr(host); err != nil && strings.Contains(host, ":") {
		return address, path, nil // who uses it says what is wrong
	}
	return net.JoinHostPort(host, port), path, nil
}

// cleanAddresses brings the addresses of all settings into the form host:port.
func (c *Config) cleanAddresses() error {
	clean := func(name, text string) ([]string, error) {
		list, path, err := Addresses(text, "")
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if path != "" {
			c.Unkept = append(c.Unkept, Unkept{name, "the path " + path + " is ignored, because only clients use a chroot"})
		}
		return list, nil
	}
	for _, name := range addressSettings {
		p := c.strings()[name]
		list, err := clean(name, *p)
		if err != nil {
			return err
		}
		*p = strings.Join(list, ",")
	}
	join, err := clean("join", strings.Join(c.Join, ","))
	c.Join = join
	return err
}

// addressSettings are the settings that are one address.
var addressSettings = []string{"kafka-listen", "zookeeper-listen", "http-listen", "link-listen", "kafka-advertise"}
