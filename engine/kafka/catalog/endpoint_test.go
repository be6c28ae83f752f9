package catalog

import "testing"

func TestEndpointUnderPolicy(t *testing.T) {
	plain := Endpoint{Listener: "PLAINTEXT", Security: "PLAINTEXT", Port: 1}
	loopback := Endpoint{Listener: "PLAINTEXT", Security: "PLAINTEXT", Host: "127.0.0.1", Port: 2}
	sasl := Endpoint{Listener: "SASL_SSL", Security: "SASL_SSL", Port: 3}
	external := Endpoint{Listener: "EXTERNAL", Security: "SASL_SSL", Host: "edge.example", Port: 4}
	for name, c := range map[string]struct {
		endpoints          []Endpoint
		listener, protocol string
		local              bool
		want               int32
	}{
		"the same name":             {[]Endpoint{plain, sasl, external}, "EXTERNAL", "SASL_SSL", false, 4},
		"a node with defaults":      {[]Endpoint{plain}, "SASL_SSL", "SASL_SSL", false, 1},
		"from a node with defaults": {[]Endpoint{loopback, sasl}, "PLAINTEXT", "SASL_SSL", false, 3},
		"a client on loopback":      {[]Endpoint{loopback, sasl}, "PLAINTEXT", "SASL_SSL", true, 2},
		"a certificate":             {[]Endpoint{sasl}, "PLAINTEXT", "SSL", false, 3},
		"an anonymous client":       {[]Endpoint{sasl}, "PLAINTEXT", "PLAINTEXT", false, 0},
	} {
		b := Broker{Endpoints: c.endpoints}
		if got, ok := b.EndpointUnderPolicy(c.listener, c.protocol, c.local); got.Port != c.want || ok != (c.want != 0) {
			t.Errorf("%s: got %v, %v, want port %d", name, got, ok, c.want)
		}
	}
}
