package remotekafka

import (
	"bytes"
	"crypto/x509"
	"runtime"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/servicekit/outbound"
	"cairn/platform/keystore"
)

// clusterCAPrefix begins the name of every cairn cluster's CA.
const clusterCAPrefix = "cairn "

// TrustOf returns the CAs of cairn clusters on which a connection with these settings depends. It
// needs no secret. The result is not complete if the CAs may be in a file: each node has its own
// copy, and a running task may still use the file's earlier content.
func TrustOf(values map[string]string) (t api.FleetTrust, complete bool) {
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
	if values["ssl.truststore.location"] != "" || values["ssl.keystore.location"] != "" {
		return t, false
	}
	usesSystemRoots := outbound.Encrypts(values) && values["ssl.truststore.certificates"] == ""
	return t, !usesSystemRoots || !systemMayTrustCluster()
}

// systemMayTrustCluster reports whether a cluster's CA may be among the system's root CAs.
func systemMayTrustCluster() bool {
	if runtime.GOOS == "darwin" || runtime.GOOS == "windows" { // Go cannot list their root CAs
		return true
	}
	roots, err := x509.SystemCertPool()
	return err == nil && hasClusterCA(roots) // after an error, connections use the embedded CAs
}

func hasClusterCA(roots *x509.CertPool) bool {
	subjects := roots.Subjects() //nolint:staticcheck // it omits only the roots of macOS and Windows
	return slices.ContainsFunc(subjects, func(subject []byte) bool { return bytes.Contains(subject, []byte(clusterCAPrefix)) })
}
