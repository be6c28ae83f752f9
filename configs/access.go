package configs

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/auth/policy"
)

// ProtocolList is the setting anonymous. A configuration file may give it as true, false, a string
// or a list of protocols.
type ProtocolList []string

// UnmarshalTOML implements toml.Unmarshaler.
func (l *ProtocolList) UnmarshalTOML(value any) error {
	if on, ok := value.(bool); ok {
		value = strconv.FormatBool(on)
	}
	if (*AddressList)(l).UnmarshalTOML(value) != nil {
		return errors.New(`want true, false or a list of protocols, as in ["mqtt"]`)
	}
	return nil
}

// finishAnonymous turns the setting anonymous into a list of distinct protocols.
func (c *Config) finishAnonymous() error {
	words := strings.FieldsFunc(strings.ToLower(strings.Join(c.Anonymous, ",")), func(r rune) bool { return r == ',' || r == ' ' })
	if all, err := strconv.ParseBool(strings.Join(words, ",")); err == nil {
		words = nil
		if all {
			words = slices.Clone(policy.Protocols)
		}
	}
	for _, word := range words {
		if !slices.Contains(policy.Protocols, word) {
			return fmt.Errorf("anonymous is true, false or a list of protocols: %w", unknown("protocol", word, policy.Protocols))
		}
	}
	if c.MQTTLogin == "optional" {
		words = append(words, policy.MQTT)
	}
	slices.Sort(words)
	c.Anonymous = slices.Compact(words)
	return nil
}

// LocalLogin reports whether clients of a protocol must log in even on this machine. Clients on
// other machines do not depend on it: see policy.Access.For.
//
// It holds for the default listeners of a machine that has both lan and secret-file. Such machines
// are unattended, and their loopback ports have never been open.
func (c *Config) LocalLogin(protocol string) bool {
	if protocol == policy.MQTT && c.MQTTLogin == "required" {
		return true
	}
	ownAddress := protocol != policy.MQTT && c.given[protocol+"-listen"] // MQTT has no default address
	return c.Lan && c.SecretFile != "" && !ownAddress && !slices.Contains(c.Anonymous, protocol)
}
