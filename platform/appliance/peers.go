package appliance

import (
	"errors"
	"slices"
	"sync"
)

const peersMax = 16

// peerList holds the addresses at which an admin has told the node to look for others. They need not
// outlast the process, because a cluster stores its members' addresses.
type peerList struct {
	mu        sync.Mutex // protects addresses; no other lock is taken while it is held
	addresses []string
}

func (p *peerList) add(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := append(slices.DeleteFunc(p.addresses, func(a string) bool { return a == address }), address)
	p.addresses = all[max(len(all)-peersMax, 0):]
}

func (p *peerList) all() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.addresses)
}

func (m *machine) addPeer(address string) error {
	if m.settingsStore.settings.Secret == "" {
		return errors.New("this machine has no join secret, so it uses only the addresses in its setting join")
	}
	m.peers.add(address)
	m.log.Info("an admin has added a peer's address", "address", address)
	return nil
}

func (m *machine) sharedSettings() (string, error) {
	file, err := m.settingsStore.file()
	if err != nil || m.program.SharedSettings == nil {
		return "", err
	}
	return m.program.SharedSettings(file)
}
