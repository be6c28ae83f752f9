package cluster

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/ensemble"
	"cairn/platform/appliance/bundle"
	"cairn/platform/appliance/status"
)

// flashed is a cluster of machines, each with a status that an update changes at once.
type flashed struct {
	mu       sync.Mutex
	machines []*status.Status
	at       []string // their HTTP ports
	took     []int
	bad      int // does not keep an update
	election int // so many questions find no leader
}

func newFlashed(t *testing.T, boards ...string) *flashed {
	f := &flashed{bad: -1}
	for i, board := range boards {
		f.machines = append(f.machines, &status.Status{Version: "v1", Board: board, Kept: true})
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f.serve(i, w, r) }))
		t.Cleanup(s.Close)
		f.at = append(f.at, strings.TrimPrefix(s.URL, "http://"))
	}
	return f
}

func (f *flashed) serve(i int, w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var response any
	switch r.URL.Path {
	case "/cluster":
		c := ensemble.Cluster{Server: uint64(i + 1), Leader: 1, Serving: true}
		if f.election--; f.election >= 0 {
			c.Leader = 0
		}
		for n := range f.machines {
			m := ensemble.ClusterMember{Server: uint64(n + 1), State: "follower", Alive: true}
			if n == 0 {
				m.State = "leader"
			}
			c.Members = append(c.Members, m)
		}
		response = c
	case "/cluster/nodes":
		var all []api.NodeCondition
		for n, at := range f.at {
			all = append(all, api.NodeCondition{Server: uint64(n + 1), HTTP: at})
		}
		response = all
	case "/api/v1/appliance":
		if f.machines[i].Board == "" {
			http.NotFound(w, r)
			return
		}
		response = f.machines[i]
	case "/api/v1/appliance/update":
		body, _ := io.ReadAll(r.Body)
		m, err := bundle.Describe(bytes.NewReader(body))
		if err != nil || m.Board != f.machines[i].Board || r.Header.Get("Content-Type") != status.UpdateType {
			http.Error(w, `{"ok":false,"error":"wrong board"}`, http.StatusConflict)
			return
		}
		f.took = append(f.took, i+1)
		if i == f.bad {
			f.machines[i].Failure = &status.Failure{Version: m.Version, Why: "no network"}
		} else {
			f.machines[i].Version = m.Version
		}
		response = map[string]bool{"ok": true}
	default:
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(response) // the client says what it misses
}

func updateFile(t *testing.T, board string) string {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	m := bundle.Manifest{Version: "v2", Board: board}
	if err := bundle.Write(&file, m, []bundle.Source{{Name: "x", Content: strings.NewReader("kernel")}}, key); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), board+".update")
	if err := os.WriteFile(name, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestClusterUpdate(t *testing.T) {
	updatePause = 0
	pc, pi := updateFile(t, "amd64"), updateFile(t, "pi")
	for _, c := range []struct {
		what    string
		boards  []string
		files   []string
		bad     int
		took    string // in this order
		reports string
		code    int
	}{
		{"all take it, the leader last", []string{"amd64", "pi", "amd64"}, []string{pc, pi}, -1, "[2,3,1]", "runs version v2 on 3 nodes", cli.ExitOK},
		{"it stops at the first that goes back", []string{"amd64", "amd64", "amd64"}, []string{pc}, 1, "[2]", "no network", cli.ExitFailed},
		{"a kind of machine has no update", []string{"amd64", "pi"}, []string{pc}, -1, "null", "board type pi", cli.ExitFailed},
		{"a node came from a package", []string{"amd64", ""}, []string{pc}, -1, "null", "does not run the cairn image", cli.ExitFailed},
		{"two files for one kind", []string{"amd64"}, []string{pc, pc}, -1, "null", "both for amd64", cli.ExitUsage},
		{"no update at all", []string{"amd64"}, []string{os.Args[0]}, -1, "null", "not a valid cairn update file", cli.ExitFailed},
	} {
		f := newFlashed(t, c.boards...)
		f.bad, f.election = c.bad, 2
		var out bytes.Buffer
		code := run(append([]string{"cluster", "update", "--http", f.at[0]}, c.files...), strings.NewReader(""), &out, &out)
		took, _ := json.Marshal(f.took)
		if code != c.code || string(took) != c.took || !strings.Contains(out.String(), c.reports) {
			t.Errorf("%s: exit code %d, taken by %s\n%s", c.what, code, took, &out)
		}
	}
}
