package configs

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/quantity"
)

// MQTTKeyPair names the files of the owner's certificate for MQTT listeners.
type MQTTKeyPair struct {
	// MQTTCertificate is the file with the certificate chain. MQTTKey is the file with its private
	// key, unless that is in MQTTCertificate.
	MQTTCertificate string `toml:"mqtt-certificate"`
	MQTTKey         string `toml:"mqtt-key"`
}

const (
	mqttPort         = "1883"
	mqttKeepAliveMax = time.Minute
)

// ServesKafka reports whether the node runs a broker.
func (c *Config) ServesKafka() bool {
	if c.ZooCfg != "" {
		return c.given["kafka-listen"]
	}
	return c.HasRole(RoleKafka) && c.KafkaListen != "" && !c.Witness
}

// MQTTKeepAlive returns the setting mqtt-keepalive-max, which is 0 for no limit.
func (c *Config) MQTTKeepAlive() (time.Duration, error) {
	if c.MQTTKeepAliveMax == "" {
		return mqttKeepAliveMax, nil
	}
	d, err := quantity.Duration(c.MQTTKeepAliveMax)
	if err != nil || d < 0 || d%time.Second != 0 || d > math.MaxUint16*time.Second {
		return 0, fmt.Errorf("mqtt-keepalive-max is %q, want whole seconds up to 65535s, such as 60s, or 0 for no limit", c.MQTTKeepAliveMax)
	}
	return d, nil
}

// Floating returns the setting floating-ip, or the invalid address if that is empty.
func (c *Config) Floating() (netip.Addr, error) {
	if c.FloatingIP == "" {
		return netip.Addr{}, nil
	}
	address, err := netip.ParseAddr(strings.TrimSpace(c.FloatingIP))
	if err != nil || !address.Is4() || !address.IsGlobalUnicast() {
		return netip.Addr{}, fmt.Errorf("floating-ip is %q, want an unused IPv4 address of the nodes' subnet without a prefix length, such as 192.168.1.50", c.FloatingIP)
	}
	return address, nil
}

// finishMQTT normalizes and validates the settings of the MQTT server and of the floating address.
func (c *Config) finishMQTT() (err error) {
	if c.MQTTListen, err = mqttAddresses(c.MQTTListen); err != nil {
		return err
	}
	if c.MQTTOrigins, err = c.MQTTOrigins.clean("mqtt-origins"); err != nil {
		return err
	}
	const needsKafka = "%s requires Kafka, which this node does not serve: check roles and kafka-listen"
	switch {
	case !slices.Contains([]string{"", "required", "optional"}, c.MQTTLogin):
		return fmt.Errorf("mqtt-login is %q, want required or optional", c.MQTTLogin)
	case c.MQTTKey != "" && c.MQTTCertificate == "":
		return errors.New("mqtt-key is set without mqtt-certificate: also name the file with the key's certificate")
	case len(c.MQTTListen) > 0 && !c.ServesKafka():
		return fmt.Errorf(needsKafka, "mqtt-listen")
	case c.FloatingIP != "" && !c.ServesKafka():
		return fmt.Errorf(needsKafka, "floating-ip")
	}
	if _, err := c.MQTTKeepAlive(); err != nil {
		return err
	}
	_, err = c.Floating()
	return err
}

// mqttAddresses returns the entries of mqtt-listen as distinct host:port addresses.
func mqttAddresses(given AddressList) (AddressList, error) {
	list, path, err := Addresses(strings.NewReplacer("mqtt://", "", "ws://", "").Replace(strings.Join(given, ",")), mqttPort)
	if err != nil {
		return nil, fmt.Errorf("mqtt-listen: %w", err)
	}
	if path != "" {
		return nil, fmt.Errorf("mqtt-listen has the path %s, want only host:port: WebSocket clients may use any path", path)
	}
	for i, address := range list {
		if host := strings.TrimSuffix(address, ":"+mqttPort); host != "" && strings.Trim(host, "0123456789") == "" {
			return nil, fmt.Errorf("mqtt-listen is %q, want host:port, such as :%s for all interfaces", host, host)
		}
		if err := checkAddress("mqtt-listen", address); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(list[:i], func(other string) bool { return overlap(address, other) }) {
			return nil, fmt.Errorf("mqtt-listen has the port of %s twice", address)
		}
	}
	return list, nil
}
