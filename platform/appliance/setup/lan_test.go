package setup

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/settings"
	"cairn/platform/discovery"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

const settingsFile = "/data/cairn.toml"

// lan is the subnet 127.0.0.0/24, with real servers, disks in memory, and a stand-in for the cluster.
type lan struct {
	t        *testing.T
	machines []*machine
	ports    sync.Map // from a machine's host:port to where it really listens
	calls    sync.Map // the last request to the cluster, by route
	uptime   atomic.Int64
}

type machine struct {
	*Server
	lan    *lan
	target claim.Target
	code   bool
	disk   atomic.Pointer[vfs.Mem]
	shown  atomic.Pointer[Presence]
	blinks atomic.Int32
	clock  atomic.Int64                      // what Deps.SetClock was given
	handed atomic.Pointer[map[string][]byte] // to Deps.Encrypt

	noHashes bool // Deps.HashPassword is nil
}

func newLAN(t *testing.T, size int, code bool) *lan {
	l := &lan{t: t}
	for i := range size {
		m := &machine{lan: l, target: claim.Target{Address: fmt.Sprint("127.0.0.", 10+i)}, code: code}
		disk := vfs.NewMem()
		must(t, errors.Join(disk.MkdirAll("/data"), disk.SyncDir("/")))
		m.disk.Store(disk)
		m.boot()
		m.target.Fingerprint = m.fingerprint
		l.machines = append(l.machines, m)
		t.Cleanup(m.off)
	}
	return l
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out: " + what)
		}
	}
}

var secretLine = regexp.MustCompile(`(?m)^secret = "(.*)"`)

func parseSettings(file []byte) (s settings.Settings, _ error) {
	if match := secretLine.FindSubmatch(file); match != nil {
		s.Secret = string(match[1])
	}
	key, _ := settings.RecoveryKeyIn(string(file))
	s.Encryption.RecoveryKey = string(key)
	return s, nil
}

func (m *machine) settings() string {
	text, _ := vfs.ReadFile(m.disk.Load(), settingsFile, requestBytesMax)
	return string(text)
}

func (m *machine) boot() {
	l, networks := m.lan, []netip.Prefix{netip.MustParsePrefix(m.target.Address + "/24")}
	cfg := Config{Dir: "/data/setup", SettingsFile: settingsFile, NeedsCode: m.code, Pause: 3 * time.Millisecond}
	deps := Deps{
		FS: m.disk.Load(), Log: slog.New(slog.DiscardHandler), Listen: m.listen, Assets: http.NotFoundHandler(),
		Uptime: func() time.Duration { return time.Duration(l.uptime.Load()) },
		Name:   func() string { return "cairn-" + m.target.Address[8:] },
		Peers:  claim.Client{Networks: func() []netip.Prefix { return networks }, Dial: l.dialer(""), Browse: l.browse},
		Show:   func(p Presence) { m.shown.Store(&p) }, Blink: func() { m.blinks.Add(1) },
		SetClock:        func(at time.Time) error { m.clock.Store(at.UnixMilli()); return nil },
		HashPassword:    func(_, password string) (string, error) { return strings.ToUpper(password), nil },
		WithoutPassword: func(file []byte) ([]byte, error) { return file, nil },
		Settings:        parseSettings, SiteFile: l.loadSite,
		ProbeTPM: func() error { return os.ErrNotExist },
		Encrypt:  func(files map[string][]byte) error { m.handed.Store(&files); return nil },
		Node:     Node{Call: l.call, Restore: m.restoreFile, FindCluster: findCluster},
	}
	if m.noHashes {
		deps.HashPassword = nil
	}
	var err error
	if own, _ := parseSettings([]byte(m.settings())); own.Secret != "" {
		m.Server, err = Resume(cfg, deps, own.Secret)
		if m.Server == nil && strings.Contains(m.settings(), "setup = true") {
			m.Server, err = Reopen(cfg, deps, own)
		}
	} else {
		m.Server, err = Open(cfg, deps)
	}
	must(l.t, err)
}

func (m *machine) off() {
	m.lan.ports.Delete(m.target.Address + ":443")
	if m.Server != nil {
		m.Close()
	}
}

func (m *machine) listen(network, port string) (net.Listener, error) {
	listener, err := net.Listen(network, m.target.Address+":0")
	if err == nil {
		m.lan.ports.Store(m.target.Address+port, listener.Addr().String())
	}
	return listener, err
}

func (l *lan) dialer(from string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		at, ok := l.ports.Load(address)
		if !ok {
			return nil, errors.New("no route to host")
		}
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		return dialer.DialContext(ctx, network, at.(string))
	}
}

func (l *lan) browse(_ context.Context, _ string, found func(discovery.Service)) error {
	for _, m := range l.machines {
		found(discovery.Service{Addresses: []netip.Addr{netip.MustParseAddr(m.target.Address)}})
	}
	return nil
}

// call is a cluster that serves once all machines have settings.
func (l *lan) call(_ context.Context, method, path string, request, response any) error {
	for _, m := range l.machines {
		if m.settings() == "" {
			return errors.New("waits for more machines")
		}
	}
	l.calls.Store(method+" "+path, fmt.Sprint(request))
	return json.Unmarshal([]byte(`{"applied":true,"pem":"CA","kafka":["kcat"],"text":"settings"}`), &response)
}

func (l *lan) called(route string) string {
	request, _ := l.calls.LoadOrStore(route, "")
	return request.(string)
}

// loadSite reads a site file whose whole content is the name of another file.
func (l *lan) loadSite(read firstboot.ReadFile) (firstboot.Send, error) {
	content, err := read(firstboot.FileName, 100)
	if err == nil {
		content, err = read(string(content), 100)
	}
	return func(context.Context, string, bool) (string, error) {
		l.calls.Store("site file", string(content))
		return "applied the site file", nil
	}, err
}

func (m *machine) restoreFile(_ context.Context, file string, o RestoreOptions) (string, error) {
	if o.Passphrase != "right" {
		return "", errors.New("wrong passphrase")
	}
	content, err := vfs.ReadFile(m.disk.Load(), file, 100)
	return "restored " + string(content), err
}

func findCluster(_ context.Context, _ identity.Secret, address string) (string, error) {
	if address != "node" {
		return "", errors.New("no such cluster")
	}
	return "node:9601", nil
}

// order selects all machines. The password tells the owners apart.
func (l *lan) order(owner string) *order {
	o := &order{Site: "Plant", Password: "password of " + owner}
	for _, m := range l.machines {
		o.Machines = append(o.Machines, m.target)
	}
	return o
}

// browser sends requests as one owner.
type browser struct {
	owner, from string
	change      func(*http.Request)
}

var anna, bert = browser{owner: "anna"}, browser{owner: "bert"}

// send posts the body, or sends a GET if it is nil. The status is 0 if there is no response.
func (b browser) send(m *machine, route string, body any) (status int, text string) {
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == nil]
	encoded, _ := json.Marshal(body)
	r, _ := http.NewRequest(method, "https://"+m.target.Address+"/setup/v1/"+route, bytes.NewReader(encoded))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Origin", "https://"+m.target.Address)
	r.Header.Set("Authorization", "Bearer the random token of "+b.owner)
	if b.change != nil {
		b.change(r)
	}
	transport := http.Transport{
		DialContext: m.lan.dialer(b.from), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	content, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(content)
}

func (b browser) want(m *machine, route string, body any, status int, pattern string) {
	m.lan.t.Helper()
	if got, text := b.send(m, route, body); got != status || !regexp.MustCompile(pattern).MatchString(text) {
		m.lan.t.Fatalf("%s: got %d %s, want %d and %q", route, got, text, status, pattern)
	}
}

func (b browser) await(m *machine, pattern string) {
	m.lan.t.Helper()
	until(m.lan.t, "progress with "+pattern, func() bool {
		_, text := b.send(m, "progress", nil)
		return regexp.MustCompile(pattern).MatchString(text)
	})
}
