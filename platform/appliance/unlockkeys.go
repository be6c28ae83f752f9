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

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/firstboot"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/unlock"
	"cairn/platform/appliance/vault"
	"cairn/platform/appliance/webserver"
	"cairn/platform/discovery"
	"cairn/platform/vfs"
)

const (
	// keyringFile has the keys with which a plain machine unlocks encrypted peers.
	keyringFile = dataDir + "/unlock-keys"
	// tendInterval is how often a new DHCP lease is copied to the vault, and a failure is retried.
	tendInterval = 15 * time.Second
	// verifyInterval is how often the recovery key's keyslots are read, and repaired if necessary.
	verifyInterval = 24 * time.Hour
)

// unlockKeys keeps the vault in step with the settings and the cluster.
type unlockKeys struct {
	served   atomic.Pointer[vault.Vault] // nil on a plain machine that has never had an encrypted peer
	client   *unlock.Client              // for that vault
	keyID    atomic.Pointer[string]      // of the recovery key that opens the vault
	failures sync.Map                    // texts, by what has failed

	mu       sync.Mutex // protects what follows; held while the vault is written
	applied  []byte     // the cairn.toml whose recovery key and TPM setting the vault has
	parsed   settings.Settings
	verified time.Duration // an uptime
}

// startKeys starts to serve the keys of an unlocked machine, if it has any.
func (c *encryption) startKeys() {
	if !c.on() {
		if !absent(keyringFile) {
			c.noteKeyFailure("cannot store the unlock keys", c.openKeyring())
		}
		return
	}
	c.serveKeys(c.vault)
	if c.boot.holding(settingsName, settingsName+".txt", firstboot.FileName, firstboot.FileName+".txt") != nil {
		c.noteKeyFailure("a cairn.toml or site.toml on the card was refused",
			errors.New("any computer can read it there, so remove it; `cairn machine log` has the reason"))
	}
	go func() {
		for ; c.ending.ctx.Err() == nil; c.ending.wait(tendInterval) {
			if err := c.tendKeys(); c.ending.ctx.Err() == nil {
				c.noteKeyFailure("cannot apply [encryption]", err)
			}
		}
	}()
}

// tendKeys gives the vault the confirmed settings. Those on trial must not outlast a reboot.
func (c *encryption) tendKeys() error {
	k, v := &c.keys, c.vault
	if v == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	file, err := os.ReadFile(keptSettings)
	if err != nil {
		return err
	}
	if k.applied == nil || !bytes.Equal(file, k.applied) || uptime()-k.verified >= verifyInterval {
		k.applied = nil
		if k.parsed, err = c.program.Settings(file); err != nil {
			return err
		}
		uncache := func(f *os.File) error { return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
		if err = errors.Join(withPartition(partitionOf(c.disk), uncache), c.applyEncryption(k.parsed.Encryption)); err == nil {
			k.applied, k.verified = file, uptime()
		}
	}
	return errors.Join(err, v.SetNetwork(c.lockedNetwork(k.parsed)))
}

func (c *encryption) applyEncryption(e settings.Encryption) error {
	v, seal := c.vault, ownTPM.Seal
	if e.Key() == "" {
		return errKeepEncryption
	}
	if !e.TPM {
		seal = nil
	}
	before := v.Record().TPM
	err := v.SetRecoveryKey(e.Key())
	if err == nil {
		c.keys.keyID.Store(new(e.Key().ID()))
	}
	err = errors.Join(err, v.SetTPM(seal))
	if now := v.Record().TPM; now != nil && now != before {
		c.log.Info("encryption: sealed the key with the TPM")
		err = errors.Join(err, ownTPM.Bar())
	}
	return err
}

func (c *encryption) lockedNetwork(s settings.Settings) vault.Network {
	leases, _ := os.ReadFile(filepath.Join(dataDir, leasesFile)) // there may be none
	return vault.Network{Settings: s.Network, Machine: c.moves.machineID(*c.system), Leases: leases}
}

// noteKeyFailure records the outcome of a task for `cairn doctor`, and logs a new failure.
func (c *encryption) noteKeyFailure(what string, err error) {
	if err == nil {
		c.keys.failures.Delete(what)
		return
	}
	text := what + ": " + err.Error()
	if before, _ := c.keys.failures.Swap(what, text); before != text {
		c.log.Error("encryption: " + text)
	}
}

// serveKeys responds to peers for the life of the process.
func (c *encryption) serveKeys(v *vault.Vault) {
	c.keys.client = &unlock.Client{Vault: v, Dial: new(net.Dialer).DialContext}
	c.keys.served.Store(v)
	server := &http.Server{
		Addr: fmt.Sprint(":", unlock.Port), ReadTimeout: requestTimeout, WriteTimeout: requestTimeout,
		Handler: (&unlock.Server{Vault: v, Log: c.log, Seen: c.keys.client.Hint}).Handler(),
	}
	c.noteKeyFailure("cannot unlock peers", webserver.Start(server, "unlock connection", net.Listen, c.log))
	go func() {
		for ; c.ending.ctx.Err() == nil; c.ending.wait(time.Second) {
			if name, id := c.hostName(), v.Record().ID; name != "" && id != "" {
				new(discovery.Network).Announce(name, c.log).Set([]discovery.Service{{Kind: unlock.Service, Instance: id, Port: unlock.Port}})
				return
			}
		}
	}()
}

func (c *encryption) openKeyring() error {
	if absent(keyringFile) { // with all its blocks, so that a key can be deleted on a full disk
		if err := vfs.WriteFile(vfs.OS(), keyringFile, make([]byte, vault.KeyringSize)); err != nil {
			return err
		}
	}
	v, err := vault.OpenKeyring(closedFile(keyringFile))
	if err == nil {
		c.serveKeys(v)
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

func (c *encryption) operations() *status.Encryption {
	return &status.Encryption{
		Enrolment: c.enrolment, Enrol: c.enrol, IsLocked: (&unlock.Client{Dial: new(net.Dialer).DialContext}).IsLocked,
		Convert: c.convert, Predecessor: predecessor, ForgetPredecessor: func() error { return os.Remove(predecessorFile) },
		Problems: func() (all []string) {
			for _, text := range c.keys.failures.Range {
				all = append(all, fmt.Sprint(text))
			}
			slices.Sort(all)
			return all
		},
	}
}

func (c *encryption) enrolment() (e status.Enrolment) {
	if v := c.keys.served.Load(); v != nil {
		e = v.Enrolment()
		if id := c.keys.keyID.Load(); id != nil {
			e.RecoveryKeyID = *id
		}
		own := discovery.OwnNetworks()
		for _, p := range own[:min(len(own), vault.AddressesMax)] {
			e.Addresses = append(e.Addresses, p.Addr())
		}
	}
	return e
}

func (c *encryption) enrol(self int32, r status.Roster) (err error) {
	defer func() { c.noteKeyFailure("cannot store the unlock keys", err) }()
	if c.keys.served.Load() == nil {
		if err := c.openKeyring(); err != nil {
			return err
		}
	}
	v := c.keys.served.Load()
	before := v.Record()
	err = v.Enrol(self, r)
	if now := v.Record(); len(now.Keys) != len(before.Keys) || len(now.Slots) != len(before.Slots) {
		c.log.Info("encryption: the peers have changed", "can_unlock", len(now.Keys), "unlocked_by", len(now.Slots))
	}
	return err
}

// needsRecoveryKey reports whether only the owner could unlock the machine after a reboot.
func (c *encryption) needsRecoveryKey() bool {
	return c.on() && c.vault.Record().TPM == nil && len(c.vault.Record().Slots) == 0
}
