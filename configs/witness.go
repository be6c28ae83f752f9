package configs

import "errors"

// finishWitness turns off what a witness does not run. All machines of a cluster can then share their
// other settings. The Kafka settings are ignored by definition; further features that the user has
// asked for are reported as ignored.
func (c *Config) finishWitness() error {
	if !c.Witness {
		return nil
	}
	if c.ZooCfg != "" {
		return errors.New("witness cannot be combined with zoo-cfg: a node with zoo-cfg stores no partitions unless kafka-listen is set")
	}
	connectors, _ := c.Connector.(map[string]any)
	for _, s := range []struct {
		name string
		set  bool
	}{
		{"connector", len(connectors) > 0}, {"floating-ip", c.FloatingIP != ""},
		{"mqtt-listen", len(c.MQTTListen) > 0}, {"schema-registry-listen", c.SchemaRegistryListen != ""},
	} {
		if s.set {
			c.Ignored = append(c.Ignored, IgnoredSetting{s.name, "this node is a witness"})
		}
	}
	c.Connector, c.FloatingIP, c.MQTTListen, c.SchemaRegistryListen = nil, "", nil, ""
	return nil
}
