package services_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/console"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/engine/link"
	"cairn/engine/node"
	"cairn/platform/appliance/status"
)

func TestAnyNodeShowsEveryMachine(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Nodes: 3, Configure: func(id int, _ *node.Config, deps *node.Deps) {
		if id == 3 {
			deps.Link = func(cfg link.Config) (node.Link, error) {
				l, err := link.New(cfg, link.Deps{Listen: deps.Listen, Dial: deps.Dial})
				return olderLink{l}, err
			}
		}
	}})
	h := c.anonymous()
	await := func(want ...string) {
		t.Helper()
		eventually(t, fmt.Sprint("the machines are ", want), func() bool {
			var all nodeapi.NodeMachines
			h.do("GET", "/machines", nil).want(200).into(&all)
			return slices.EqualFunc(all.Nodes, want, func(n nodeapi.NodeMachineResult, want string) bool {
				if n.Error != nil {
					return n.Error.Code == want
				}
				return want == "" && n.Machine.Node == n.Node && len(n.Machine.Disks) > 0
			})
		})
	}
	await("", "", "node_too_old")
	var history nodeapi.MetricHistory
	eventually(t, "node 2 sends its history", func() bool {
		r := h.do("GET", "/machine/history?node=2", nil)
		r.into(&history)
		return r.Status == 200 && len(history.Times) > 0
	})
	if history.Node != 2 || len(history.Series) == 0 || math.Abs(history.Times[0]-float64(time.Now().Unix())) > time.Hour.Seconds() {
		t.Errorf("%+v", history)
	}
	h.do("GET", "/machine?node=9", nil).wantError(404, "node_not_found")
	c.stop(3)
	await("", "", "node_unreachable")
	c.stop(2)
	await("", "node_unreachable", "node_unreachable")
	h.do("GET", "/machine/history?node=2", nil).wantError(503, "node_unreachable")
}

func TestClientSettings(t *testing.T) {
	t.Parallel()
	c := securedCluster(t)
	var choices nodeapi.ClientChoices
	c.as("bob").do("GET", "/clients", nil).want(200).into(&choices)
	settings := func(h client, path string) (s nodeapi.ClientSettings) {
		t.Helper()
		h.do("GET", "/clients/"+path, nil).want(200).into(&s)
		return s
	}
	for server, clients := range map[string][]string{"kafka": choices.Kafka, "zookeeper": choices.ZooKeeper} {
		if s := settings(c.owner(), clients[0]); !strings.Contains(s.Text, c.node(1).Addresses()[server].String()) || s.NeedsCA != strings.Contains(s.Text, "ca.pem") {
			t.Errorf("%s: %+v", clients[0], s)
		}
	}
	if s := settings(c.as("bob"), "kazoo?user=bob"); !strings.Contains(s.Note, "cannot log in to ZooKeeper") {
		t.Errorf("%+v", s)
	}
	if note := settings(c.owner(), "kazoo?user=alice").Note + settings(c.as("bob"), "kazoo?user=nobody").Note; note != "" {
		t.Error(note)
	}
	c.owner().do("GET", "/clients/kazoo?user=a%0Ab", nil).wantError(400, "invalid_request")
	c.owner().do("GET", "/clients/java?listener=none", nil).wantError(400, "invalid_request")
	c.owner().do("GET", "/clients/cobol", nil).wantError(404, "client_not_found")
	var ca nodeapi.ClusterCA
	if c.anonymous().do("GET", "/ca", nil).want(200).into(&ca); ca.PEM != string(c.owner().released("GET", "/ca.pem", nil).Body) {
		t.Error(ca.PEM)
	}
}

func TestTheImagesRoutesReachItsPages(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	requests := make(chan string, 1)
	page := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.URL.Path == status.Machine:
			_, _ = io.WriteString(w, `{"version":"2","undone_seconds":60,"time":"1970-01-01T00:00:01Z","failure":{"version":"3","why":"no quorum"}}`)
		case r.URL.Path == status.Disks:
			_, _ = io.WriteString(w, `{"disks":[{"name":"sda","bytes":8000000000000,"erase_code":"c"}],"move":{"purpose":"data","state":"copying","percent":7}}`)
		case r.Method == http.MethodGet:
			_, _ = io.WriteString(w, "\ufeffcontent of "+r.URL.Path)
		case string(body) == "refused":
			http.Error(w, `{"ok":false,"error":"not an update"}`, http.StatusConflict)
		case len(body) > 100:
			body = fmt.Appendf(nil, "%x", sha256.Sum256(body))
			fallthrough
		default:
			requests <- fmt.Sprintf("%s %s %s", r.URL.Path, r.Header.Get("Content-Type"), body)
		}
	}
	c := newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) {
		for _, path := range []string{status.Machine, status.Log, status.Update, status.Settings, status.Confirm, status.Restart, status.Off, status.Reset, status.Time, status.Disks, status.Move} {
			deps.Sections = append(deps.Sections, console.Section{Path: path, Handler: http.HandlerFunc(page)})
		}
	}})
	h, update := c.anonymous(), make([]byte, 5<<20)
	for _, x := range []struct {
		method, path string
		body         any
		want         string
	}{
		{"POST", "/update", update, fmt.Sprintf("/machine/update application/octet-stream %x", sha256.Sum256(update))},
		{"PUT", "/settings", fields{"text": "lan = true"}, "/machine/settings application/toml lan = true"},
		{"POST", "/settings/confirmation", nil, "/machine/settings/confirm application/json {}"},
		{"POST", "/reboot", nil, "/machine/restart application/json {}"},
		{"POST", "/power-off", nil, "/machine/off application/json {}"},
		{"POST", "/reset", fields{"keep_settings": true}, `/machine/reset application/json {"keep_settings":true}`},
		{"POST", "/disks/move", fields{"purpose": "data", "disk": "sda", "erase": "c"}, `/machine/disks/move application/json {"purpose":"data","disk":"sda","erase":"c"}`},
		{"PUT", "/time", fields{"time_ms": "1500"}, `/machine/time application/json {"time":"1970-01-01T00:00:01.5Z"}`},
	} {
		h.do(x.method, "/appliance"+x.path, x.body).want(204)
		if got := <-requests; got != x.want {
			t.Errorf("got %s, want %s", got, x.want)
		}
	}
	if p := h.do("POST", "/appliance/update", "refused").wantError(409, "conflict"); p.Message != "not an update" {
		t.Error(p.Message)
	}
	var s nodeapi.ApplianceStatus
	if h.do("GET", "/appliance", nil).want(200).into(&s); s.Version != "2" || s.Rollback != 60 || s.Time != 1000 || s.Failure.Why != "no quorum" {
		t.Errorf("%+v", s)
	}
	var disks nodeapi.ApplianceDisks
	if h.do("GET", "/appliance/disks", nil).want(200).into(&disks); disks.Disks[0].Bytes != 8e12 || disks.Disks[0].EraseCode != "c" || disks.Move.Percent != 7 {
		t.Errorf("%+v", disks)
	}
	var settings nodeapi.ApplianceSettings
	if h.do("GET", "/appliance/settings", nil).want(200).into(&settings); settings.Text != "content of /machine/settings" {
		t.Errorf("%q", settings.Text)
	}
	if log := h.do("GET", h.link("GET", "/appliance/log"), nil).want(200).Body; !strings.HasSuffix(string(log), status.Log) {
		t.Errorf("%s", log)
	}
	if !h.session().Appliance || openCluster(t).anonymous().session().Appliance {
		t.Error("the session does not tell the image from other installations")
	}
}
