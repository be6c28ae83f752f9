// Package tpm seals a key with a TPM 2.0, to two PCRs:
//
//   - PCR 7 holds the state of Secure Boot, which an update of cairn does not change.
//   - PCR 15 must still be zero. [Chip.Bar] extends it, so the key is released only early in a boot.
//
// Nothing is stored in the TPM. Its objects are exempt from the dictionary attack lockout, which
// repeated power cuts would trigger. Sessions encrypt the key on the bus. The package starts no goroutine.
package tpm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
)

const (
	secureBootPCR = 7
	barrierPCR    = 15
	nonceSize     = 16
	sessionBits   = 128
)

// ErrChanged means that the PCRs are not those to which the key is sealed.
var ErrChanged = errors.New("the firmware or its Secure Boot settings have changed (PCR 7)")

// Chip opens the connection to a TPM.
type Chip func() (io.ReadWriteCloser, error)

// Sealed is a key that only one TPM can recover.
type Sealed struct {
	Public  []byte `json:"public"`
	Private []byte `json:"private"`
}

// Seal seals a key to this boot's PCR 7. It returns old, which may be nil, if that would still unseal.
func (c Chip) Seal(key []byte, old *Sealed) (sealed *Sealed, _ error) {
	err := c.withParent(func(p parent) error {
		policy, err := currentPolicy(p.tpm)
		if err != nil {
			return err
		}
		if old != nil && p.accepts(old, policy) {
			sealed = old
			return nil
		}
		session := tpm2.HMAC(tpm2.TPMAlgSHA256, nonceSize, tpm2.AESEncryption(sessionBits, tpm2.EncryptIn), p.salt)
		created, err := tpm2.Create{
			ParentHandle: tpm2.AuthHandle{Handle: p.Handle, Name: p.Name, Auth: session},
			InSensitive: tpm2.TPM2BSensitiveCreate{Sensitive: &tpm2.TPMSSensitiveCreate{
				Data: tpm2.NewTPMUSensitiveCreate(&tpm2.TPM2BSensitiveData{Buffer: key}),
			}},
			InPublic: tpm2.New2B(tpm2.TPMTPublic{
				Type: tpm2.TPMAlgKeyedHash, NameAlg: tpm2.TPMAlgSHA256, AuthPolicy: tpm2.TPM2BDigest{Buffer: policy},
				ObjectAttributes: tpm2.TPMAObject{FixedTPM: true, FixedParent: true, AdminWithPolicy: true, NoDA: true},
			}),
		}.Execute(p.tpm)
		if err == nil {
			sealed = &Sealed{created.OutPublic.Bytes(), created.OutPrivate.Buffer}
		}
		return err
	})
	return sealed, err
}

// Unseal recovers a key.
func (c Chip) Unseal(s *Sealed) (key []byte, _ error) {
	err := c.withParent(func(p parent) error {
		object, err := p.load(s)
		if err != nil {
			return fmt.Errorf("it was cleared, or the disk is from another machine: %w", err)
		}
		defer flush(p.tpm, object.ObjectHandle)
		encrypted := tpm2.AESEncryption(sessionBits, tpm2.EncryptOut)
		session, _, err := tpm2.PolicySession(p.tpm, tpm2.TPMAlgSHA256, nonceSize, encrypted, p.salt)
		if err != nil {
			return err
		}
		defer flush(p.tpm, session.Handle())
		policy := tpm2.PolicyPCR{PolicySession: session.Handle(), Pcrs: selection(secureBootPCR, barrierPCR)}
		if _, err := policy.Execute(p.tpm); err != nil {
			return err
		}
		item := tpm2.AuthHandle{Handle: object.ObjectHandle, Name: object.Name, Auth: session}
		unsealed, err := tpm2.Unseal{ItemHandle: item}.Execute(p.tpm)
		if err == nil {
			key = unsealed.OutData.Buffer
		}
		return err
	})
	if errors.Is(err, tpm2.TPMRCPolicyFail) {
		err = ErrChanged
	}
	return key, err
}

// Bar makes Unseal fail until the next boot.
func (c Chip) Bar() error { return c.extend(barrierPCR) }

func (c Chip) extend(pcr tpm2.TPMHandle) error {
	return c.with(func(t transport.TPM) error {
		sum := sha256.Sum256([]byte("cairn has opened its data partition"))
		_, err := tpm2.PCRExtend{
			PCRHandle: tpm2.AuthHandle{Handle: pcr, Auth: tpm2.PasswordAuth(nil)},
			Digests:   tpm2.TPMLDigestValues{Digests: []tpm2.TPMTHA{{HashAlg: tpm2.TPMAlgSHA256, Digest: sum[:]}}},
		}.Execute(t)
		return err
	})
}

func (c Chip) with(f func(transport.TPM) error) error {
	device, err := c()
	if err != nil {
		return fmt.Errorf("no TPM 2.0 was found: %w", err)
	}
	defer func() { _ = device.Close() }() // every command has had its response
	return f(transport.FromReadWriter(device))
}

// parent is the storage root key, which the TPM derives anew from its seed.
type parent struct {
	tpm2.NamedHandle
	tpm  transport.TPM
	salt tpm2.AuthOption
}

func (c Chip) withParent(f func(parent) error) error {
	return c.with(func(t transport.TPM) error {
		root, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(t)
		if err != nil {
			return fmt.Errorf("create the storage key; if the TPM has an owner password, clear it in the firmware: %w", err)
		}
		defer flush(t, root.ObjectHandle)
		public, err := root.OutPublic.Contents()
		if err != nil {
			return err
		}
		return f(parent{tpm2.NamedHandle{Handle: root.ObjectHandle, Name: root.Name}, t, tpm2.Salted(root.ObjectHandle, *public)})
	})
}

func (p parent) load(s *Sealed) (*tpm2.LoadResponse, error) {
	return tpm2.Load{
		ParentHandle: p.NamedHandle, InPublic: tpm2.BytesAs2B[tpm2.TPMTPublic](s.Public), InPrivate: tpm2.TPM2BPrivate{Buffer: s.Private},
	}.Execute(p.tpm)
}

// accepts reports whether this TPM has sealed an object, with that policy.
func (p parent) accepts(s *Sealed, policy []byte) bool {
	object, err := p.load(s)
	if err != nil {
		return false
	}
	flush(p.tpm, object.ObjectHandle)
	public, err := tpm2.Unmarshal[tpm2.TPMTPublic](s.Public)
	return err == nil && bytes.Equal(public.AuthPolicy.Buffer, policy)
}

// currentPolicy returns the digest of the policy that the next boot meets, unless the firmware changes.
func currentPolicy(t transport.TPM) ([]byte, error) {
	read, err := tpm2.PCRRead{PCRSelectionIn: selection(secureBootPCR)}.Execute(t)
	if err != nil {
		return nil, err
	}
	if len(read.PCRValues.Digests) != 1 {
		return nil, errors.New("its SHA-256 PCR bank is off: enable it in the firmware")
	}
	values := sha256.Sum256(slices.Concat(read.PCRValues.Digests[0].Buffer, make([]byte, sha256.Size)))
	calculator, err := tpm2.NewPolicyCalculator(tpm2.TPMAlgSHA256)
	if err != nil {
		return nil, err
	}
	err = tpm2.PolicyPCR{Pcrs: selection(secureBootPCR, barrierPCR), PcrDigest: tpm2.TPM2BDigest{Buffer: values[:]}}.Update(calculator)
	return calculator.Hash().Digest, err
}

func selection(pcrs ...uint) tpm2.TPMLPCRSelection {
	bank := tpm2.TPMSPCRSelection{Hash: tpm2.TPMAlgSHA256, PCRSelect: tpm2.PCClientCompatible.PCRs(pcrs...)}
	return tpm2.TPMLPCRSelection{PCRSelections: []tpm2.TPMSPCRSelection{bank}}
}

func flush(t transport.TPM, handle tpm2.TPMHandle) {
	_, _ = tpm2.FlushContext{FlushHandle: handle}.Execute(t) // or the kernel flushes it when the device is closed
}
