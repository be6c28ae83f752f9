package remotekafka

import (
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/platform/keystore"
)

// clusterCAPrefix begins the name of every cairn cluster's CA.
const clusterCAPrefix = "cairn "

// TrustOf returns the CAs of cairn clusters on which a connection with these settings depends. It
// reads no file, and needs no secret.
func TrustOf(values map[string]string) (t api.FleetTrust) {
	if text := values["ssl.truststore.certificates"]; text != "" {
		trusted, _ := keystore.Source{PEM: text}.Trusted() // the settings have been validated
		for _, c := range trusted {
			if name := c.Subject.CommonName; strings.HasPrefix(name, clusterCAPrefix) && !slices.Contains(t.CAs, name) {
				t.CAs = append(t.CAs, name)
			}
		}
	}
	if text := values["ssl.keystore.certificate.chain"]; text != "" {
		if chain, _ := (keystore.Source{PEM: text}).Trusted(); len(chain) > 0 && strings.HasPrefix(chain[0].Issuer.CommonName, clusterCAPrefix) {
			t.ClientCA = chain[0].Issuer.CommonName
		}
	}
	return t
}
