package settings

// AddressCheckClientID is the client ID with which a node checks its advertised addresses.
const AddressCheckClientID = "cairn-address-check"

// AdvertisedHosts returns the hosts in advertised.listeners and listeners. A certificate must cover
// them, because clients do not always say which host they expect: no client sends an IP address in
// SNI, and Java does not send a host name without a dot. Invalid settings yield no hosts.
func AdvertisedHosts(values map[string]string) (hosts []string) {
	// The settings are read separately: with a join secret, advertised.listeners may name a default
	// listener that is not in listeners.
	for _, setting := range []string{"advertised.listeners", "listeners"} {
		endpoints, _ := endpointsOf(values, setting)
		for _, e := range endpoints {
			if e.host != "" {
				hosts = append(hosts, e.host)
			}
		}
	}
	return hosts
}
