package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/internal/unlock"
	"cairn/platform/appliance/internal/vault"
	"cairn/platform/appliance/internal/webserver"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/discovery"
	"cairn/platform/vfs"
)

const (
	// keyringFile has the keys with which a plain machine unlocks encrypted peers.
	keyringFile = dataDir + "/unlock-keys"
	// tendInterval is how often a new DHCP lease is copied to the vault, and a failure is retried.
	tendInterval = 15 * time.Second
)

// unlockKeys keeps the vault in step with the settings and the cluster.
type unlockKeys struct {
	served   atomic.Pointer[vault.Vault] // nil on a plain machine that has never had an encrypted peer
	client   *unlock.Client              // for that vault
	failures sync.Map                    // texts, by what has failed

	mu      sync.Mutex // protects what follows; held while the vault is written
	applied []byte     // the cairn.toml whose recovery key and TPM setting the vault has
	parsed  settings.Settings
}

// startKeys starts to serve the keys of an unlocked machine, if it has any.
func (m *machine) startKeys() {
	if !m.crypt.on() {
		if !absent(keyringFile) {
			m.noteKeyFailure("cannot store the unlock keys", m.openKeyring())
		}
		return
	}
	m.serveKeys(m.crypt.vault)
	if m.boot.holding(settingsName, settingsName+".txt", firstboot.FileName, firstboot.FileName+".txt") != nil {
		m.noteKeyFailure("a cairn.toml or site.toml on the card was refused",
			errors.New("any computer can read it there, so remove it; `cairn machine log` has the reason"))
	}
	go func() {
		for ; m.ending.ctx.Err() == nil; m.ending.wait(tendInterval) {
			if err := m.tendKeys(); m.ending.ctx.Err() == nil {
				m.noteKeyFailure("cannot apply [encryption]", err)
			}
		}
	}()
}

// tendKeys gives the vault the confirmed settings. Those on trial must not outlast a reboot.
func (m *machine) tendKeys() error {
	k, v := &m.keys, m.crypt.vault
	if v == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	file, err := os.ReadFile(keptSettings)
	if err != nil {
		return err
	}
	if k.applied == nil || !bytes.Equal(file, k.applied) {
		k.applied = nil
		if k.parsed, err = m.program.Settings(file); err != nil {
			return err
		}
		if err = m.applyEncryption(k.parsed.Encryption); err == nil {
			k.applied = file
		}
	}
	return errors.Join(err, v.SetNetwork(m.lockedNetwork(k.parsed)))
}

func (m *machine) applyEncryption(e settings.Encryption) error {
	v, seal := m.crypt.vault, ownTPM.Seal
	if e.Key() == "" {
		return errKeepEncryption
	}
	if !e.TPM {
		seal = nil
	}
	before := v.Record().TPM
	err := errors.Join(v.SetRecoveryKey(e.Key()), v.SetTPM(seal))
	if now := v.Record().TPM; now != nil && now != before {
		m.log.Info("encryption: sealed the key with the TPM")
		err = errors.Join(err, ownTPM.Bar())
	}
	return err
}

func (m *machine) lockedNetwork(s settings.Settings) vault.Network {
	leases, _ := os.ReadFile(filepath.Join(dataDir, leasesFile)) // there may be none
	return vault.Network{Settings: s.Network, Machine: m.id(), Leases: leases}
}

// noteKeyFailure records the outcome of a task for `cairn doctor`, and logs a new failure.
func (m *machine) noteKeyFailure(what string, err error) {
	if err == nil {
		m.keys.failures.Delete(what)
		return
	}
	text := what + ": " + err.Error()
	if before, _ := m.keys.failures.Swap(what, text); before != text {
		m.log.Error("encryption: " + text)
	}
}

// serveKeys responds to peers for the life of the process.
func (m *machine) serveKeys(v *vault.Vault) {
	m.keys.client = &unlock.Client{Vault: v, Dial: new(net.Dialer).DialContext}
	m.keys.served.Store(v)
	server := &http.Server{
		Addr: fmt.Sprint(":", unlock.Port), ReadTimeout: requestTimeout, WriteTimeout: requestTimeout,
		Handler: (&unlock.Server{Vault: v, Log: m.log, Seen: m.keys.client.Hint}).Handler(),
	}
	m.noteKeyFailure("cannot unlock peers", webserver.Start(server, "unlock connection", net.Listen, m.log))
	go func() {
		for ; m.ending.ctx.Err() == nil; m.ending.wait(time.Second) {
			if name, id := m.hostName(), v.Record().ID; name != "" && id != "" {
				new(discovery.Network).Announce(name, m.log).Set([]discovery.Service{{Kind: unlock.Service, Instance: id, Port: unlock.Port}})
				return
			}
		}
	}()
}

func (m *machine) openKeyring() error {
	if absent(keyringFile) { // with all its blocks, so that a key can be deleted on a full disk
		if err := vfs.WriteFile(vfs.OS(), keyringFile, make([]byte, vault.KeyringSize)); err != nil {
			return err
		}
	}
	v, err := vault.OpenKeyring(closedFile(keyringFile))
	if err == nil {
		m.serveKeys(v)
	}
	return err
}

// closedFile is open only during each access, so that its file system can be unmounted. Each write is durable.
type closedFile string

func (name closedFile) ReadAt(p []byte, at int64) (n int, err error) {
	err = withPartition(string(name), func(f *os.File) error { n, err = f.ReadAt(p, at); return err })
	return n, err
}

func (name closedFile) WriteAt(p []byte, at int64) (n int, err error) {
	err = withPartition(string(name), func(f *os.File) error { n, err = f.WriteAt(p, at); return err })
	return n, err
}

func (closedFile) Sync() error { return nil }

func (m *machine) encryptionOperations() *status.Encryption {
	return &status.Encryption{
		Enrolment: m.enrolment, Enrol: m.enrol, IsLocked: (&unlock.Client{Dial: new(net.Dialer).DialContext}).IsLocked,
		Convert: m.convert, Predecessor: predecessor, ForgetPredecessor: func() error { return os.Remove(predecessorFile) },
		Problems: func() (all []string) {
			for _, text := range m.keys.failures.Range {
				all = append(all, fmt.Sprint(text))
			}
			slices.Sort(all)
			return all
		},
	}
}

func (m *machine) enrolment() (e status.Enrolment) {
	if v := m.keys.served.Load(); v != nil {
		e = v.Enrolment()
		own := discovery.OwnNetworks()
		for _, p := range own[:min(len(own), vault.AddressesMax)] {
			e.Addresses = append(e.Addresses, p.Addr())
		}
	}
	return e
}

func (m *machine) enrol(self int32, r status.Roster) (err error) {
	defer func() { m.noteKeyFailure("cannot store the unlock keys", err) }()
	if m.keys.served.Load() == nil {
		if err := m.openKeyring(); err != nil {
			return err
		}
	}
	v := m.keys.served.Load()
	before := v.Record()
	err = v.Enrol(self, r)
	if now := v.Record(); len(now.Keys) != len(before.Keys) || len(now.Slots) != len(before.Slots) {
		m.log.Info("encryption: the peers have changed", "can_unlock", len(now.Keys), "unlocked_by", len(now.Slots))
	}
	return err
}

// needsRecoveryKey reports whether only the owner could unlock the machine after a reboot.
func (m *machine) needsRecoveryKey() bool {
	return m.crypt.on() && m.crypt.vault.Record().TPM == nil && len(m.crypt.vault.Record().Slots) == 0
}
