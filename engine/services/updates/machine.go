package updates

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"cairn/platform/appliance/status"
	"cairn/platform/vfs"
)

// These files have the ID of a job. The first is written before an installation, so that a full disk
// cannot hide one, and becomes the second after it. A power cut in between costs one more attempt.
const (
	installingName = "installing"
	installedName  = "installed"
)

// nodeState is a node's response to stateQuery.
type nodeState struct {
	Machine *status.Status `json:"machine"` // nil without the image
	Needed  string         `json:"needed"`  // see rollout.Node
	// Installing lasts until the machine reboots. Installed is the ID of the last job that it has
	// installed completely.
	Installing bool             `json:"installing"`
	Installed  string           `json:"installed"`
	Files      map[string]int64 `json:"files"`
}

func (u *updates) ownState() nodeState {
	if u.machine.do == nil {
		return nodeState{}
	}
	installed, _ := vfs.ReadFile(u.files.fs, u.files.path(installedName), 100) // before Installing, which is set earlier
	return nodeState{
		Installed: string(installed), Installing: u.machine.installing.Load(), Machine: new(u.machine.do.Status()),
		Needed: u.env.Health.Condition().Needed, Files: u.files.sizes(),
	}
}

func (u *updates) stateOf(ctx context.Context, node int32) (s nodeState, _ error) {
	if node == u.node {
		return u.ownState(), nil
	}
	err := u.env.Host.Query(ctx, node, stateQuery, nil, &s)
	return s, err
}

// machine installs updates on this node's machine.
type machine struct {
	log        *slog.Logger
	do         *status.Operations
	files      files
	installing atomic.Bool
	busy       sync.Mutex // held during install
}

// install writes an update, after which the machine reboots as soon as that is safe. A refusal of the
// file is a permanent error.
func (m *machine) install(jobID string, content io.Reader) error {
	if m.installing.Swap(true) {
		return errors.New("the machine is already installing an update")
	}
	m.busy.Lock()
	defer m.busy.Unlock()
	s := m.files
	err := errors.Join(s.prepare(0), vfs.WriteFile(s.fs, s.path(installingName), []byte(jobID)))
	if err == nil {
		m.log.Info("installing an update")
		err = m.do.Update(content)
	}
	if err == nil {
		return errors.Join(s.fs.Rename(s.path(installingName), s.path(installedName)), s.fs.SyncDir(s.dir))
	}
	m.installing.Store(false)
	return permanent{err}
}

// awaitInstall keeps the reboot from overtaking the record of the installation.
func (m *machine) awaitInstall() {
	m.busy.Lock()
	defer m.busy.Unlock()
}
