package node

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"cairn/engine/control/doctor"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/storage/datadir"
	"cairn/platform/loopback"
)

// ofFile is a node as a zoo.cfg makes it, with lines added to it.
func ofFile(t *testing.T, lines string) Config {
	t.Helper()
	dir := t.TempDir()
	text := fmt.Sprintf("dataDir=%s\nclientPort=0\nclientPortAddress=127.0.0.1\ninitLimit=5\nsyncLimit=5\n%s", dir, lines)
	if err := os.WriteFile(filepath.Join(dir, "myid"), []byte("1"), 0o644); err != nil {
		t.Fatal(err)
	}
	f, err := zoocfg.Load(zoocfg.Source{File: "zoo.cfg", ReadFile: func(name string) ([]byte, error) {
		if name == "zoo.cfg" {
			return []byte(text), nil
		}
		return os.ReadFile(name)
	}})
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig("")
	cfg.Kafka = nil
	cfg.TakeFile(f)
	return cfg
}

func address(t *testing.T) (host, port string) {
	t.Helper()
	a, err := loopback.Address()
	if err != nil {
		t.Fatal(err)
	}
	host, port, _ = strings.Cut(a, ":")
	return host, port
}

func TestThePrometheusProviderHasItsPort(t *testing.T) {
	_, port := address(t)
	n := open(t, ofFile(t, "admin.enableServer=false\nmetricsProvider.className="+prometheus+"\nmetricsProvider.httpHost=127.0.0.1\nmetricsProvider.httpPort="+port+"\n"))
	defer closeNode(t, n)
	r, err := http.Get("http://127.0.0.1:" + port + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r.Body)
	_ = r.Body.Close()
	if err != nil || !strings.Contains(string(text), "num_alive_connections") {
		t.Errorf("%s %v\n%.300s", r.Status, err, text)
	}
	http.DefaultClient.CloseIdleConnections()
}

// A server of several goes on without its AdminServer, and one that is alone says what is wrong, as
// ZooKeeper's do.
func TestAnAdminPortInUse(t *testing.T) {
	l, err := loopback.Listen()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, taken, _ := strings.Cut(l.Addr().String(), ":")
	_, peer := address(t)
	_, election := address(t)
	admin := "admin.serverAddress=127.0.0.1\nadmin.serverPort=" + taken + "\n"
	closeNode(t, open(t, ofFile(t, admin+fmt.Sprintf("standaloneEnabled=false\nserver.1=127.0.0.1:%s:%s\n", peer, election))))
	if _, err := Open(ofFile(t, admin), testDeps()); err == nil || !strings.Contains(err.Error(), taken) {
		t.Errorf("a server alone: %v", err)
	}
}

func TestADataDirectoryThatIsNotMounted(t *testing.T) {
	cfg := ofFile(t, "admin.enableServer=false\ndatadir.autocreate=false\n")
	if err := os.RemoveAll(cfg.ZooKeeper.File.DataDir); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(cfg, testDeps()); err == nil || !strings.Contains(err.Error(), "datadir.autocreate is false") {
		t.Error(err)
	}
}

// ZooKeeper refuses a reconfig that leaves one voter where standaloneEnabled is true: it would go
// on apart from the others.
func TestReconfigLeavesTwoVoters(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newServers(t, 3)
		s.reconfigurable()
		for id := uint64(1); id <= 3; id++ {
			s.open(id)
		}
		for id := uint64(1); id <= 3; id++ {
			s.ready(id)
		}
		c := s.client()
		s.change(func() error {
			_, err := c.IncrementalReconfig(nil, []string{"2", "3"}, -1)
			if err == zk.ErrBadArguments {
				return nil
			}
			if err == nil {
				t.Fatal("one voter is left")
			}
			return err
		})
		s.change(func() error { _, err := c.IncrementalReconfig(nil, []string{"3"}, -1); return err })
		s.voters(1, 2)
	})
}

// What protects and cannot be honoured ends the start, and on the data of an older build is named
// everywhere.
func TestSettingsOfZooCfgThatCannotBeHonoured(t *testing.T) {
	const lines = "admin.serverAddress=127.0.0.1\nadmin.serverPort=0\nsecureClientPort=2281\nssl.crl=true\npreAllocSize=5\n"
	if _, err := Open(ofFile(t, lines), testDeps()); err == nil || !strings.Contains(err.Error(), "ssl.crl: certificate revocation") {
		t.Errorf("on new data: %v", err)
	}
	cfg := ofFile(t, lines)
	if err := errors.Join(os.Mkdir(cfg.Data, 0o755), os.WriteFile(filepath.Join(cfg.Data, datadir.File), []byte("format = 1\nid = 1\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	n := open(t, cfg)
	defer closeNode(t, n)
	metrics := httptest.NewRecorder()
	n.health.MetricsSection().Handler.ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	findings := fmt.Sprint(doctor.Diagnose(n.health.Facts()))
	for _, name := range []string{"secureClientPort", "ssl.crl", "preAllocSize", "initLimit"} {
		if !strings.Contains(findings, name) || !strings.Contains(metrics.Body.String(), `cairn_setting_without_effect{setting="`+name+`"} 1`) {
			t.Errorf("%s is not named by doctor or in the metrics: %s", name, findings)
		}
	}
}

// A zoo.cfg without a clientPort, and an empty --zookeeper-listen beside one, close the port for
// clients.
func TestNoPortForClients(t *testing.T) {
	cfg := ofFile(t, "admin.serverAddress=127.0.0.1\nadmin.serverPort=0\n")
	cfg.ZooKeeper.Listen = ""
	n := open(t, cfg)
	defer closeNode(t, n)
	if at := n.Addresses()["zookeeper"]; at != nil {
		t.Errorf("clients are served at %s", at)
	}
	conf := httptest.NewRecorder()
	n.zookeeper.Server().Admin().ServeHTTP(conf, httptest.NewRequest(http.MethodGet, "/commands/conf", nil))
	if !strings.Contains(conf.Body.String(), `"client_port": -1,`) {
		t.Errorf("conf is %s", conf.Body)
	}
}
