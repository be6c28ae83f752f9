// Package vault keeps the keys of an encrypted data partition: the keyslot of the recovery key, the
// slots of the TPM and of peers, and the keys with which this machine unlocks its peers. FORMAT.md
// describes the layout and its crash safety.
//
// The rules of enrolment and revocation are pure (enrol.go). The package does its I/O through a
// luks.Device, starts no goroutine, and must not use the network or mount anything.
package vault

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"hash"
	"sync"
	"sync/atomic"

	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/tpm"
	"cairn/platform/appliance/webserver"
)

// Vault is one machine's keys. It is safe for concurrent use.
type Vault struct {
	cipher string
	record atomic.Pointer[Record] // replaced only after it is durable
	key    atomic.Pointer[[]byte] // the volume key; nil while the vault is locked

	mu     sync.Mutex // protects what follows; held during I/O
	store  store
	header *luks.Header // nil on a plain machine
	copied hash.Hash32  // see CheckCopy
}

// Open opens the locked vault of an encrypted partition. It writes nothing.
func Open(d luks.Device) (*Vault, error) {
	h, err := luks.Read(d)
	if err != nil {
		return nil, err
	}
	v := &Vault{cipher: h.Cipher(), header: h, store: store{device: d, at: luks.KeyslotsEnd}}
	r, _ := v.store.load() // the recovery key must work even if the record is unreadable
	v.record.Store(&r)
	return v, nil
}

// OpenKeyring opens a file of KeyringSize bytes, in which a plain machine keeps the keys for its peers.
func OpenKeyring(file luks.Device) (*Vault, error) {
	v := &Vault{store: store{device: file}}
	r, err := v.store.load()
	v.record.Store(&r)
	return v, err
}

// Record returns the stored record.
func (v *Vault) Record() Record { return *v.record.Load() }

// Cipher returns "" for a keyring.
func (v *Vault) Cipher() string { return v.cipher }

// Locked reports whether there is a volume key, and it is unknown.
func (v *Vault) Locked() bool { return v.cipher != "" && v.Key() == nil }

// Key returns the volume key, or nil. The caller must not modify it.
func (v *Vault) Key() []byte {
	if key := v.key.Load(); key != nil {
		return *key
	}
	return nil
}

// Unlock accepts the volume key.
func (v *Vault) Unlock(key []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.header.Matches(key) {
		return errors.New("the key is that of another partition")
	}
	v.key.Store(&key)
	return nil
}

// Recover unlocks the vault with the recovery key. It also checks that key if the vault is unlocked.
func (v *Vault) Recover(recovery settings.RecoveryKey) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	key, err := v.header.Open(v.store.device, string(recovery))
	if err == nil {
		v.key.Store(&key)
	}
	return err
}

// SetRecoveryKey replaces the recovery key of an unlocked vault, or repairs what is corrupt. At any time,
// the key that endorses the rescue identity also opens a keyslot.
func (v *Vault) SetRecoveryKey(recovery settings.RecoveryKey) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := v.header.Allow(v.store.device, v.Key(), string(recovery)); err != nil {
		return err
	}
	r := v.Record()
	c, err := tls.X509KeyPair(r.Identity, r.Identity)
	if err != nil || c.Leaf.Subject.SerialNumber != recovery.Endorse(c.Leaf.RawSubjectPublicKeyInfo) {
		r.Identity, err = NewIdentity(recovery)
	}
	if err == nil {
		err = v.save(r)
	}
	if err != nil {
		return err
	}
	return v.header.RevokeOthers(v.store.device, string(recovery))
}

// NewIdentity returns a value for Record.Identity.
func NewIdentity(recovery settings.RecoveryKey) ([]byte, error) {
	return webserver.NewCertificate(func(publicKey []byte) pkix.Name {
		return pkix.Name{CommonName: status.LockedName, SerialNumber: recovery.Endorse(publicKey)}
	})
}

// SetNetwork stores the network's settings, if they have changed.
func (v *Vault) SetNetwork(n Network) error {
	return v.change(func(r *Record) error { r.Network = n; return nil })
}

// SetTPM replaces the TPM's slot with the result of seal, which is like tpm.Chip.Seal. If seal is nil,
// it deletes the slot.
func (v *Vault) SetTPM(seal func(key []byte, old *tpm.Sealed) (*tpm.Sealed, error)) error {
	return v.change(func(r *Record) (err error) {
		if seal == nil {
			r.TPM = nil
		} else if r.TPM, err = seal(v.Key(), r.TPM); err != nil {
			return fmt.Errorf("seal the key with the TPM: %w", err)
		}
		return nil
	})
}

func (v *Vault) change(edit func(*Record) error) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	r := v.Record()
	if err := edit(&r); err != nil {
		return err
	}
	return v.save(r)
}

func (v *Vault) save(r Record) error {
	r.ID = cmp.Or(r.ID, rand.Text())
	err := v.store.save(r)
	if err == nil {
		v.record.Store(&r)
	}
	return err
}
