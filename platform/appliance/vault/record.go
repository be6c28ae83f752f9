package vault

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"

	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/tang"
	"cairn/platform/appliance/tpm"
)

const (
	recordMagic = "cairnKEY"
	recordHead  = 16
	recordSize  = 128 << 10
	// KeyringSize is the size of both copies of a record.
	KeyringSize = 2 * recordSize
)

// Record is all that a machine can read while it is locked. Its maps and slices are never modified.
type Record struct {
	ID string `json:"id"`
	// Identity is the certificate and the key of the rescue page, as PEM.
	Identity []byte      `json:"identity,omitempty"`
	Network  Network     `json:"network"`
	TPM      *tpm.Sealed `json:"tpm,omitempty"`
	// Keys unlock other nodes. Slots let other nodes unlock this machine.
	Keys  map[int32]Key  `json:"keys,omitempty"`
	Slots map[int32]Slot `json:"slots,omitempty"`
}

// Network is what a machine needs to reach its peers. The fields are those of network.Config.
type Network struct {
	Settings settings.Network `json:"settings"`
	Machine  string           `json:"machine"`
	Leases   []byte           `json:"leases,omitempty"`
}

// Key unlocks one other machine.
type Key struct {
	tang.Key
	Peer string `json:"peer"` // the ID of that machine's record
}

// Slot is the volume key, encrypted to another machine's Key.
type Slot struct {
	Peer      string       `json:"peer"`
	Addresses []netip.Addr `json:"addresses"`
	Public    string       `json:"public"`
	JWE       string       `json:"jwe"`
}

// store keeps two equal copies of a record, so that a deleted key remains in neither.
type store struct {
	device luks.Device
	at     int64
	copies [2][]byte // what each certainly holds, followed by zeros; nil if that is unknown
}

// load returns the zero Record if both copies are readable, and neither is intact.
func (s *store) load() (r Record, failure error) {
	for _, i := range []int{1, 0} { // copy 0 is written first, so it prevails
		b := make([]byte, recordSize)
		if _, err := s.device.ReadAt(b, s.at+int64(i)*recordSize); err != nil {
			failure = fmt.Errorf("read the unlock keys: %w", err)
		} else if found, ok := decodeRecord(b); ok {
			r, s.copies[i] = found, bytes.Clone(bytes.TrimRight(b, "\x00"))
		}
	}
	if r.ID != "" {
		return r, nil
	}
	return r, failure
}

// save writes the copies that differ, and begins with a corrupt one.
func (s *store) save(r Record) error {
	text, err := json.Marshal(r)
	if err != nil || len(text) > recordSize-recordHead {
		return errors.Join(fmt.Errorf("the network settings and unlock keys must fit into %d bytes", recordSize), err)
	}
	b := encodeRecord(text)
	order := []int{0, 1}
	if !bytes.Equal(s.copies[0], s.copies[1]) && s.copies[0] != nil {
		order = []int{1, 0}
	}
	for _, i := range order {
		if bytes.Equal(s.copies[i], b) {
			continue
		}
		padded := make([]byte, recordSize)
		copy(padded, b)
		if s.copies[i] != nil {
			padded = padded[:max(len(b), len(s.copies[i]))]
		}
		s.copies[i] = nil
		if err := luks.WriteDurably(s.device, padded, s.at+int64(i)*recordSize); err != nil {
			return err
		}
		s.copies[i] = b
	}
	return nil
}

func encodeRecord(text []byte) []byte {
	b := binary.BigEndian.AppendUint32([]byte(recordMagic), uint32(len(text)))
	return append(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(text)), text...)
}

func decodeRecord(b []byte) (r Record, ok bool) {
	if len(b) < recordHead || string(b[:8]) != recordMagic {
		return r, false
	}
	length, text := binary.BigEndian.Uint32(b[8:]), b[recordHead:]
	if length > uint32(len(text)) || crc32.ChecksumIEEE(text[:length]) != binary.BigEndian.Uint32(b[12:]) {
		return r, false
	}
	ok = json.Unmarshal(text[:length], &r) == nil
	return r, ok && r.ID != ""
}
