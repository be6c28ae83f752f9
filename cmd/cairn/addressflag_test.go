package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestOneAddressForAllProtocols(t *testing.T) {
	withoutContexts(t)
	named, other := serveNode(t), serveNode(t)
	for _, flag := range []string{"bootstrap", "http", "servers"} {
		t.Setenv(cli.VariableOf(flag), other.address(flag))
	}
	at := " --address http://" + named.address("http") + "/ui/"
	expect(t, "", "topic create t"+at, cli.ExitOK, "Created topic t")
	expect(t, "", "topic produce t one"+at, cli.ExitOK, "1 record")
	expect(t, "", "topic consume t --since start -n 1 --address "+named.address("bootstrap"), cli.ExitOK, "one")
	expect(t, "", "logs t"+at, cli.ExitOK, "one")
	expect(t, "", "zk create /a x"+at, cli.ExitOK, "/a")
	expect(t, "", "status"+at, cli.ExitOK, named.address("bootstrap"))
	named.exactly(t, "zk get /a", "x\n")
	other.exactly(t, "topic list --json", "")

	// Through a tunnel, the node's other ports on the same host belong to another cluster.
	tunnel := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		to := named
		if r.In.URL.Path == "/listeners" {
			to = other
		}
		r.SetURL(&url.URL{Scheme: "http", Host: to.address("http")})
	}})
	defer tunnel.Close()
	expect(t, "", "topic create u --address "+tunnel.URL, cli.ExitUsage, "not known to belong to the same cluster: give the cluster's Kafka address with --bootstrap")
	expect(t, "", "zk create /u --address "+tunnel.URL, cli.ExitUsage, "--servers")
	other.exactly(t, "topic list --json", "")

	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	expect(t, "", "topic list --address "+web.URL, cli.ExitFailed, "did not report its Kafka port")
}

func TestInvalidAddresses(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"topic list --address=":                        "want HOST",
		"topic list --address :1":                      "want HOST",
		"topic list --address a.invalid,,b.invalid":    "want HOST",
		"topic list --address a.invalid:1,:1":          "want HOST",
		"topic list --address a.invalid:65536":         "want HOST",
		"topic list --address ftp://a.invalid":         "want HOST",
		"zk ls / --address a.invalid/chroot":           "want HOST",
		"logs t --address http://anna:horse@a.invalid": "must not contain credentials",
		"logs t --address https://a.invalid":           "also use --ca",
		"logs t --address a.invalid:9092":              "has the port of Kafka, but this command uses HTTP",
		"topic list --address a.invalid -b b.invalid":  "cannot be combined with --bootstrap",
		"join --address a.invalid":                     "does not accept --address",
		"cluster recover --address a.invalid":          "does not accept --address",
		"restore f --data d --address a.invalid":       "does not accept --address",
	} {
		if got := connectionOf(line); !strings.Contains(got, want) || strings.Contains(got, "horse") {
			t.Errorf("%s: %s, want %q", line, got, want)
		}
	}
}
