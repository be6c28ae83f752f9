//go:build schemas

package schemas

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"testing"

	"cairn/test/harness"
)

const schemasTopic = "_schemas"

func TestMain(m *testing.M) { harness.Main(m) }

type object = map[string]any

// cluster has a registry's address for each node.
type cluster struct {
	*harness.Cluster
	t         *testing.T
	addresses []string
}

// start starts a cluster with the registry on every node.
func start(t *testing.T, cfg harness.Config) *cluster {
	c := enable(t, harness.NewCluster(t, cfg))
	c.Start()
	c.AwaitBrokers()
	if cfg.Secure {
		c.Secure()
	}
	return c
}

// enable configures the registry for the next start.
func enable(t *testing.T, nodes *harness.Cluster) *cluster {
	c := &cluster{Cluster: nodes, t: t}
	for i, n := range c.Nodes {
		c.addresses = append(c.addresses, harness.Address(t))
		n.Configure(fmt.Sprintf("schema-registry-listen = %q\n", c.addresses[i]))
	}
	return c
}

// registry is a client of one node's REST API.
type registry struct {
	t         *testing.T
	url, user string
	client    *http.Client
}

func (c *cluster) at(node int) registry {
	client := &http.Client{Timeout: harness.Timeout, Transport: &http.Transport{TLSClientConfig: c.TLS, ExpectContinueTimeout: harness.Timeout}}
	c.t.Cleanup(client.CloseIdleConnections)
	if c.TLS != nil {
		return registry{c.t, "https://" + c.addresses[node], harness.Admin, client}
	}
	return registry{c.t, "http://" + c.addresses[node], "", client}
}

func (r registry) as(user string) registry {
	r.user = user
	return r
}

// reply has the members of all responses. Code is the error_code, or else the status.
type reply struct {
	Code         int `json:"error_code"`
	ID, Version  int
	GUID, Schema string
	Compatible   bool   `json:"is_compatible"`
	Body         string `json:"-"`
}

func (r registry) try(method, path string, body any) (reply, error) {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body)
	}
	request, err := http.NewRequest(method, r.url+path, bytes.NewReader(encoded))
	if err != nil {
		return reply{}, err
	}
	if r.user != "" {
		request.SetBasicAuth(r.user, harness.Password)
	}
	if len(encoded) > 1<<20 {
		request.Header.Set("Expect", "100-continue")
	}
	response, err := r.client.Do(request)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	out := reply{Code: response.StatusCode, Body: string(text)}
	json.Unmarshal(text, &out) // not every body is an object
	return out, err
}

func (r registry) want(code int, method, path string, body any) reply {
	r.t.Helper()
	out, err := r.try(method, path, body)
	if err != nil || out.Code != code {
		r.t.Fatalf("%s %s as %q: got %.600s (%v), want the code %d for %.600s", method, path, r.user, out.Body, err, code, fmt.Sprint(body))
	}
	return out
}

func (r registry) wantBody(path, body string) {
	r.t.Helper()
	if got := r.want(200, "GET", path, nil).Body; got != body {
		r.t.Fatalf("GET %s: got %s, want %s", path, got, body)
	}
}

func (r registry) register(subject, avro string) reply {
	r.t.Helper()
	return r.want(200, "POST", versionsOf(subject), object{"schema": avro})
}

func versionsOf(subject string) string { return "/subjects/" + url.PathEscape(subject) + "/versions" }

func pathOfID(id int) string { return fmt.Sprint("/schemas/ids/", id) }

// avroWith returns a schema that is compatible with all its other results.
func avroWith(field string) string {
	return `{"type":"record","name":"Reading","fields":[{"name":"` + field + `","type":"double","default":0}]}`
}

func referenceTo(name, subject string) []object {
	return []object{{"name": name, "subject": subject, "version": 1}}
}
