package services_test

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/engine/link"
	"cairn/engine/node"
	"cairn/engine/services/httpapi/nodeapi"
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

func TestTheImagesRoutesReachTheMachine(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	requests := make(chan string, 1)
	record := func(format string, args ...any) error {
		requests <- fmt.Sprintf(format, args...)
		return nil
	}
	machine := status.Operations{
		Status: func() (s status.Status) {
			_ = json.Unmarshal([]byte(`{"version":"2","undone_seconds":60,"time":"1970-01-01T00:00:01Z","failure":{"version":"3","why":"no quorum"}}`), &s)
			return s
		},
		Disks: func() (status.DiskList, error) {
			return status.DiskList{Disks: []status.Disk{{Name: "sda", Bytes: 8e12, EraseCode: "c"}}, Move: &status.MoveStatus{Percent: 7}}, nil
		},
		Update: func(r io.Reader) error {
			if file, _ := io.ReadAll(r); string(file) != "refused" {
				return record("update %x", sha256.Sum256(file))
			}
			return errors.New("not an update")
		},
		Log:         func() ([]byte, error) { return []byte("the log"), nil },
		Settings:    func() ([]byte, error) { return []byte("\ufeffthe settings"), nil },
		TrySettings: func(file []byte) error { return record("try %s", file) },
		Network:     func() status.Network { return status.Network{Interfaces: []status.Interface{{Name: "eth0", MAC: "m"}}} },
		TryNetwork:  func(n status.Network) error { return record("network %v %s", n.TimeServers, n.Interfaces[0].MAC) },
		Confirm:     func() error { return record("confirm") },
		Restart:     func() { requests <- "restart" },
		Off:         func() { requests <- "off" },
		Time:        func(q status.TimeRequest) error { return record("time %d", q.Time.UnixMilli()) },
		Reset:       func(q status.Erasing) error { return record("reset %v", q) },
		Move:        func(q status.MoveRequest) error { return record("move %v", q) },
	}
	c := newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) {
		deps.Appliance = &machine
	}})
	h, update := c.anonymous(), make([]byte, 5<<20)
	for _, x := range []struct {
		method, path string
		body         any
		want         string
	}{
		{"POST", "/update", update, fmt.Sprintf("update %x", sha256.Sum256(update))},
		{"PUT", "/settings", fields{"text": "lan = true"}, "try lan = true"},
		{"PUT", "/network", `{"time_servers":["ntp"],"interfaces":[{"name":"eth0","dhcp":true}]}`, "network [ntp] m"},
		{"POST", "/settings/confirmation", nil, "confirm"},
		{"POST", "/reboot", nil, "restart"},
		{"POST", "/power-off", nil, "off"},
		{"POST", "/reset", fields{"keep_settings": true}, "reset {true false}"},
		{"POST", "/disks/move", fields{"purpose": "data", "disk": "sda", "erase": "c"}, "move {data sda c}"},
		{"PUT", "/time", fields{"time_ms": "1500"}, "time 1500"},
	} {
		h.do(x.method, "/appliance"+x.path, x.body).want(204)
		if got := <-requests; got != x.want {
			t.Errorf("got %s, want %s", got, x.want)
		}
	}
	if p := h.do("POST", "/appliance/update", "refused").wantError(409, "conflict"); p.Message != "not an update" {
		t.Error(p.Message)
	}
	h.do("PUT", "/appliance/network", `{"interfaces":[{"name":"eth9","dhcp":true}]}`).want(400)
	var s api.ApplianceStatus
	if h.do("GET", "/appliance", nil).want(200).into(&s); s.Version != "2" || s.Rollback != 60 || s.Time != 1000 || s.Failure.Why != "no quorum" {
		t.Errorf("%+v", s)
	}
	var disks api.ApplianceDisks
	if h.do("GET", "/appliance/disks", nil).want(200).into(&disks); disks.Disks[0].Bytes != 8e12 || disks.Disks[0].EraseCode != "c" || disks.Move.Percent != 7 {
		t.Errorf("%+v", disks)
	}
	var settings api.ApplianceSettings
	if h.do("GET", "/appliance/settings", nil).want(200).into(&settings); settings.Text != "the settings" {
		t.Errorf("%q", settings.Text)
	}
	if log := h.do("GET", h.link("GET", "/appliance/log"), nil).want(200).Body; string(log) != "the log" {
		t.Errorf("%s", log)
	}
	if !h.session().Appliance || openCluster(t).anonymous().session().Appliance {
		t.Error("the session does not tell the image from other installations")
	}
}
