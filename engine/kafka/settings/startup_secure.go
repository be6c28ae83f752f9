package settings

import (
	"maps"
	"strings"
)

// secureListener is the name and the protocol of the listener that Startup.Secure selects.
const secureListener = "SASL_SSL"

// declareSecure adds the listener of Startup.Secure to the settings, so that the settings that refer
// to a listener find it. In advertised.listeners, the name PLAINTEXT also means that listener.
func (k *resolver) declareSecure() {
	own, err := endpointsOf(k.Settings, "listeners")
	if k.implicitSecure = k.Secure && (!k.Strict || err == nil && len(own) == 0); !k.implicitSecure || !k.Strict {
		return
	}
	values := map[string]string{}
	maps.Copy(values, k.Settings)
	values["listeners"] = secureListener + "://:0" // completeSecure sets the address
	if advertised, ok := values["advertised.listeners"]; ok {
		list := split(advertised)
		for i, text := range list {
			if name, address, _ := strings.Cut(text, "://"); strings.EqualFold(strings.TrimSpace(name), Plaintext) {
				list[i] = secureListener + "://" + address
			}
		}
		values["advertised.listeners"] = strings.Join(list, ",")
	}
	k.Settings = values
}

// completeSecure applies kafka-listen and kafka-advertise to the listener of Startup.Secure.
func (k *resolver) completeSecure() {
	if !k.implicitSecure || len(k.listeners) == 0 {
		return
	}
	l := &k.listeners[0]
	l.Listen, l.CertificateLogin = k.Listen, k.Settings["listener.name.sasl_ssl.ssl.client.auth"] == ""
	if k.AdvertisedHost != "" {
		l.AdvertisedHost, l.AdvertisedPort = k.AdvertisedHost, k.AdvertisedPort
	}
}
