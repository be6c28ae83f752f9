package listener

import (
	"cmp"
	"crypto/tls"
	"testing"
)

func TestOnlyChromiumIsNotAskedForACertificate(t *testing.T) {
	c := forBrowsers(&tls.Config{ClientAuth: tls.RequestClientCert})
	for _, client := range []struct {
		suite    uint16
		protocol string
		want     tls.ClientAuthType
	}{{0x3a3a, "http/1.1", tls.NoClientCert}, {0x3a3a, "mqtt", tls.RequestClientCert}, {0x1301, "http/1.1", tls.RequestClientCert}} {
		chosen, _ := c.GetConfigForClient(&tls.ClientHelloInfo{CipherSuites: []uint16{client.suite}, SupportedProtos: []string{client.protocol}})
		if got := cmp.Or(chosen, c).ClientAuth; got != client.want {
			t.Errorf("%+v: got %v", client, got)
		}
	}
}
