package appliance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/slot"
	"cairn/platform/unixsocket"
)

const (
	notifySocket = "/run/notify"
	// runtimeDir has the node's unix socket, as with systemd.
	runtimeDir = "/run/cairn"
	// nodePause is between two looks at the node while something is to be done, and calmPause
	// otherwise. nodeTime is how long one may take.
	nodePause = 5 * time.Second
	calmPause = time.Minute
	nodeTime  = 10 * time.Second
	// lonelyTime is after what time without an address the machine writes down that it has none.
	lonelyTime = 5 * time.Minute
)

// manage listens to the node, in place of a service manager.
func (m *machine) manage() error {
	_ = os.Remove(notifySocket) // that of the process before
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: notifySocket, Net: "unixgram"})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(runtimeDir, 0o700); err != nil {
		return err
	}
	for name, value := range environment(notifySocket) {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	go func() {
		buf := make([]byte, 4096)
		for {
			n, err := c.Read(buf)
			if err != nil {
				return
			}
			m.mu.Lock()
			m.service.hear(string(buf[:n]), time.Since(m.began))
			m.mu.Unlock()
		}
	}()
	return nil
}

// local asks the node by its unix socket, where the machine counts as an admin.
type local struct{ client http.Client }

func newLocal() *local {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return unixsocket.Dial(ctx, unixsocket.Path(nodeDir))
	}
	return &local{http.Client{Transport: &http.Transport{DialContext: dial}, Timeout: nodeTime}}
}

// ask sends a command where there is a question, and asks for a page otherwise.
func (l *local) ask(path string, question, answer any) error {
	method, body := http.MethodGet, io.Reader(nil)
	if question != nil {
		text, err := json.Marshal(question)
		if err != nil {
			return err
		}
		method, body = http.MethodPost, bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(context.Background(), method, "http://node"+path, body)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	got, err := l.client.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = got.Body.Close() }() // it was only read
	said, err := io.ReadAll(io.LimitReader(got.Body, 1<<20))
	if err == nil && got.StatusCode != http.StatusOK {
		err = fmt.Errorf("the node says %d: %s", got.StatusCode, bytes.TrimSpace(said))
	}
	if err != nil || answer == nil {
		return err
	}
	return json.Unmarshal(said, answer)
}

// health is how the machine does, as its node and its network say.
func (m *machine) health() slot.Health {
	h := slot.Health{Data: m.data.attached() == nil}
	if s := m.network.Load(); s != nil {
		link, address, router := s.Reaches()
		for bit, is := range map[slot.Network]bool{slot.Link: link, slot.Address: address, slot.Router: router} {
			if is {
				h.Network |= bit
			}
		}
	}
	h.Joined = m.node.ask("/readyz", nil, nil) == nil
	var cluster struct {
		Server  uint64 `json:"server"`
		Members []struct {
			Server uint64 `json:"server"`
			Alive  bool   `json:"alive"`
		} `json:"members"`
	}
	if m.node.ask("/cluster", nil, &cluster) == nil {
		for _, other := range cluster.Members {
			if other.Alive && other.Server != cluster.Server {
				h.Network |= slot.Peer
			}
		}
	}
	return h
}

// attendNode looks after what takes time: a version on trial, settings on trial, the first admin, and
// a machine that nobody reaches.
func (m *machine) attendNode() {
	shown, lonely, refused := starting, false, ""
	for {
		h := m.health()
		if now := map[bool]sign{true: serving, false: starting}[h.Joined]; now != shown {
			shown = now
			m.lights.show(now)
		}
		if m.versions.trial != nil { // only a trial is worth a write every few seconds
			h.Data = m.data.check() == nil
		}
		m.versions.look(uptime(), h)
		if h.Joined {
			m.restartIfLogDirFailed(uptime())
		}
		if m.wishes.undo() {
			m.log.Warn("the changed settings were not confirmed, and are undone")
			if h.Joined {
				m.ending.inTurn(anew)
			} else { // it may wait for an address that it never gets, and hears no request then
				m.ending.now(anew)
			}
			return
		}
		if h.Joined && m.wishes.settings.Admin != (settings.Admin{}) && m.wishes.left() == 0 {
			if err := m.makeAdmin(); err != nil && err.Error() != refused {
				refused = err.Error()
				m.log.Warn("the first admin is not made yet", "error", err)
			}
		}
		if h.Network&slot.Address == 0 && !lonely && time.Since(m.began) > lonelyTime {
			lonely = true
			m.report(fmt.Sprintf("the machine has had no address for %v", lonelyTime))
		}
		pause := nodePause
		if h.Joined && m.versions.trial == nil && m.wishes.left() == 0 && m.wishes.settings.Admin == (settings.Admin{}) {
			pause = calmPause
		}
		m.ending.wait(pause)
		if m.ending.ctx.Err() != nil {
			return
		}
	}
}

// makeAdmin makes the cluster's first admin. Every machine that was given the same settings tries, also
// one that comes years later.
func (m *machine) makeAdmin() error {
	var users []user
	if err := m.node.ask("/users", struct{}{}, &users); err != nil {
		return err
	}
	if !slices.ContainsFunc(users, func(u user) bool { return u.Role == "admin" }) {
		admin := m.wishes.settings.Admin
		err := m.node.ask("/users/create", map[string]any{"name": admin.Name, "password": admin.Password, "role": "admin", "zookeeper": true}, nil)
		if err != nil {
			return err // another machine was quicker, or no user can have that name or password
		}
		m.log.Info("the first admin is made", "name", admin.Name)
	}
	return m.wishes.forgetAdmin()
}

// user is what the node says of one.
type user struct {
	Name string `json:"name"`
	Role string `json:"role"`
}

// report leaves the end of the log on the boot partition, for whoever takes the card to another
// computer. It is written when something went wrong alone: cards wear out. So a node that ends again
// and again, for weeks, has it written once an hour.
func (m *machine) report(why string) {
	if !lately(m.reported, uptime()) {
		m.writeReport(m.boot, why)
	}
}

func (m *machine) writeReport(boot *bootPartition, why string) {
	if boot == nil {
		return
	}
	if err := os.Setenv(reportedVariable, uptime().String()); err != nil {
		m.log.Error("the next process does not know of this report", "error", err)
	}
	text, err := kernelLog()
	if err != nil {
		m.log.Error("the log cannot be read", "error", err)
	}
	text = append([]byte(why+"\n\n"), text[max(len(text)-reportBytes, 0):]...)
	err = boot.change(func() error {
		f, err := os.Create(filepath.Join(bootDir, reportName))
		if err != nil {
			return err
		}
		_, err = f.Write(text)
		return errors.Join(err, f.Sync(), f.Close())
	})
	if err != nil {
		m.log.Error("no log was left on the boot partition", "error", err)
	}
}

// lately reports whether the process before has left a report less than reportPause ago.
func lately(reported string, now time.Duration) bool {
	before, err := time.ParseDuration(reported)
	return err == nil && now-before < reportPause
}

// repeatsReport reports whether file has a report with the same cause that is less than reportPause
// old. It limits the writes of a machine that restarts again and again.
func repeatsReport(file, why string, now time.Time) bool {
	info, err := os.Stat(file)
	if err != nil || now.Sub(info.ModTime()).Abs() >= reportPause {
		return false
	}
	text, _ := os.ReadFile(file) // an unreadable report is replaced
	return bytes.HasPrefix(text, []byte(why+"\n\n"))
}

const (
	reportName  = "cairn.log"
	reportBytes = 128 << 10
	reportPause = time.Hour
	// reportedVariable says when a process of this start has reported something.
	reportedVariable = "APPLIANCE_REPORTED"
)
