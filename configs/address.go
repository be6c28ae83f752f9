package configs

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// AddressList is a list of addresses. A configuration file may also give it as a single string, as
// flags and environment variables do.
type AddressList []string

// UnmarshalTOML implements toml.Unmarshaler.
func (l *AddressList) UnmarshalTOML(value any) error {
	*l = nil
	if text, ok := value.(string); ok {
		*l = AddressList{text} // split later, by cleanAddresses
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

// plaintextSchemes are the URL schemes that are accepted, and stripped, at the start of an address.
// Users often paste addresses with a scheme from browsers, clients and other settings.
var plaintextSchemes = []string{"http", "plaintext", "kafka", "zookeeper", "zk", "tcp"}

// Addresses parses a list of addresses leniently. Addresses may be separated by commas, spaces or
// both, and the list may end in a comma. Each address may have a scheme and a path. The port
// argument, if not empty, is used for addresses that have no port.
//
// The path is a ZooKeeper chroot. It may appear once after the last address, as in ZooKeeper's
// ConnectStringParser, or after each address. The returned chroot is empty or begins with a slash.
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
		if !slices.Contains(plaintextSchemes, strings.ToLower(scheme)) {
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
		return address, path, nil // invalid; the code that uses the address reports the error
	}
	return net.JoinHostPort(host, port), path, nil
}

// cleanAddresses normalizes the addresses in all settings to host:port.
func (c *Config) cleanAddresses() error {
	clean := func(name, text string) ([]string, error) {
		list, path, err := Addresses(text, "")
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if path != "" {
			c.Ignored = append(c.Ignored, IgnoredSetting{name, "the path " + path + " is ignored, because only clients use a chroot"})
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

// addressSettings are the settings whose value is a single address.
var addressSettings = []string{"kafka-listen", "zookeeper-listen", "http-listen", "link-listen", "link-advertise", "kafka-advertise", "schema-registry-listen"}
