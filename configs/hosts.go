package configs

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// HostList is a list of host names. A configuration file may also give it as one comma-separated
// string, as flags and environment variables do.
type HostList []string

// UnmarshalTOML implements toml.Unmarshaler.
func (l *HostList) UnmarshalTOML(value any) error {
	if (*AddressList)(l).UnmarshalTOML(value) != nil {
		return errors.New(`want a list of host names, as in ["cairn.example.com", "*.edge.example.com"]`)
	}
	return nil
}

// hostPattern matches a host name or a *.domain wildcard, with the scheme, port and trailing slash
// that come with a name that is copied from a browser. The first group is the name.
var hostPattern = regexp.MustCompile(`^(?:https?://)?((?:\*\.)?[a-z0-9_-]+(?:\.[a-z0-9_-]+)*)\.?(?::\d+)?/?$`)

func (c *Config) cleanHosts() (err error) {
	if c.HTTPHosts, err = c.HTTPHosts.clean("http-hosts"); err != nil {
		return fmt.Errorf("%w; IP addresses need not be listed", err)
	}
	return nil
}

// clean splits and validates the value of a setting, and reduces each entry to its host name.
func (l *HostList) clean(setting string) (HostList, error) {
	var names HostList
	for _, entry := range strings.FieldsFunc(strings.Join(*l, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		match := hostPattern.FindStringSubmatch(strings.ToLower(entry))
		if match == nil {
			return nil, fmt.Errorf("%s contains %q, want an ASCII host name such as cairn.example.com or *.example.com", setting, entry)
		}
		names = append(names, match[1])
	}
	return names, nil
}
