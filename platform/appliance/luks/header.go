// Package luks reads and writes the part of LUKS2 that the data partition uses, following the "LUKS2
// On-Disk Format Specification". Its tests let cryptsetup judge the result.
//
// A header is not authenticated, so Read accepts only the ciphers and the layout that New creates. It
// preserves the keyslots and tokens that an owner has added. The package starts no goroutine, and must
// not configure the kernel.
package luks

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Positions and sizes in bytes. LUKS does not use the space between KeyslotsEnd and DataOffset.
const (
	CopySize    = 16 << 10 // of each of the header's two copies
	KeyslotsEnd = 4 << 20
	DataOffset  = 8 << 20
	// SectorSize is the unit of encryption. With more, a torn write could garble acknowledged bytes.
	SectorSize = 512
)

// The ciphers, as dm-crypt names them.
const (
	AES      = "aes-xts-plain64"
	Adiantum = "xchacha12,aes-adiantum-plain64"
)

var keySizes = map[string]int{AES: 64, Adiantum: 32}

// Offsets in the binary header (section 2.1).
const (
	sizeAt      = 8
	sequenceAt  = 16
	labelAt     = 24
	algorithmAt = 72
	saltAt      = 104
	uuidAt      = 168
	offsetAt    = 256
	checksumAt  = 448
	checksumEnd = 512
	jsonAt      = 4096
)

// magics begin the two copies. They include the version.
var magics = [2]string{"LUKS\xba\xbe\x00\x02", "SKUL\xba\xbe\x00\x02"}

// ErrNoHeader means that neither copy begins like a LUKS2 header.
var ErrNoHeader = errors.New("the partition has no LUKS2 header")

// Device is a partition.
type Device interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// Header is a LUKS2 header. It is not safe for concurrent use.
type Header struct {
	UUID [16]byte

	sequence uint64
	meta     metadata
	outdated [2]bool // which copies on the device are corrupt or older
}

// metadata is the JSON area (section 3).
type metadata struct {
	Keyslots map[string]json.RawMessage `json:"keyslots"`
	Tokens   json.RawMessage            `json:"tokens"`
	Segments map[string]segment         `json:"segments"`
	Digests  map[string]digest          `json:"digests"`
	Config   json.RawMessage            `json:"config"`
}

type segment struct {
	Type       string `json:"type"`
	Offset     int64  `json:"offset,string"`
	Size       string `json:"size"`
	IVTweak    string `json:"iv_tweak"`
	Encryption string `json:"encryption"`
	SectorSize int    `json:"sector_size"`
}

func dataSegment(cipher string) segment {
	return segment{"crypt", DataOffset, "dynamic", "0", cipher, SectorSize}
}

// New returns a header without keyslots, and its random volume key.
func New(uuid [16]byte, cipher string) (h *Header, key []byte) {
	key = random(keySizes[cipher])
	d := digest{kdf: newKDF(), Keyslots: []string{}, Segments: []string{"0"}}
	d.Digest = d.derive(string(key), sha256.Size)
	return &Header{UUID: uuid, meta: metadata{
		Keyslots: map[string]json.RawMessage{}, Tokens: []byte("{}"),
		Segments: map[string]segment{"0": dataSegment(cipher)}, Digests: map[string]digest{"0": d},
		Config: fmt.Appendf(nil, `{"json_size":"%d","keyslots_size":"%d"}`, CopySize-jsonAt, KeyslotsEnd-2*CopySize),
	}}, key
}

// Read returns the newest intact copy.
func Read(r io.ReaderAt) (*Header, error) {
	var copies [2]*Header
	failure := ErrNoHeader
	for i := range copies {
		b := make([]byte, CopySize)
		_, err := r.ReadAt(b, int64(i)*CopySize)
		if err == nil && bytes.HasPrefix(b, []byte(magics[i])) {
			copies[i], err = decode(b)
		}
		if err != nil {
			failure = fmt.Errorf("read the LUKS2 header: %w", err)
		}
	}
	h := copies[0]
	if h == nil || (copies[1] != nil && copies[1].sequence > h.sequence) {
		h = copies[1]
	}
	if h == nil {
		return nil, failure
	}
	for i, c := range copies {
		h.outdated[i] = c == nil || c.sequence != h.sequence
	}
	return h, nil
}

// Cipher returns AES or Adiantum.
func (h *Header) Cipher() string { return h.meta.Segments["0"].Encryption }

// Write durably writes both copies, so that one is intact at any time.
func (h *Header) Write(d Device) error {
	h.sequence++
	first := 0
	if h.outdated[1] {
		first = 1
	}
	if err := h.WriteCopy(d, first); err != nil {
		return err
	}
	return h.WriteCopy(d, 1-first)
}

// WriteCopy durably writes copy 0 or 1.
func (h *Header) WriteCopy(d Device, i int) error {
	text, err := json.Marshal(h.meta)
	if err != nil || len(text) >= CopySize-jsonAt {
		return errors.Join(errors.New("the LUKS2 metadata do not fit: remove keyslots or tokens with cryptsetup"), err)
	}
	b, u := make([]byte, CopySize), h.UUID
	copy(b, magics[i])
	binary.BigEndian.PutUint64(b[sizeAt:], CopySize)
	binary.BigEndian.PutUint64(b[sequenceAt:], h.sequence)
	copy(b[labelAt:], "cairn-data")
	copy(b[algorithmAt:], "sha256")
	copy(b[saltAt:], random(uuidAt-saltAt))
	copy(b[uuidAt:], fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:]))
	binary.BigEndian.PutUint64(b[offsetAt:], uint64(i)*CopySize)
	copy(b[jsonAt:], text)
	copy(b[checksumAt:], checksum(b))
	err = WriteDurably(d, b, int64(i)*CopySize)
	h.outdated[i] = err != nil
	return err
}

// WriteDurably writes and syncs.
func WriteDurably(d Device, b []byte, at int64) error {
	_, err := d.WriteAt(b, at)
	if err == nil {
		err = d.Sync()
	}
	if err != nil {
		return fmt.Errorf("write byte %d of the data partition: %w", at, err)
	}
	return nil
}

func decode(b []byte) (*Header, error) {
	if !bytes.HasPrefix(b[checksumAt:], checksum(b)) {
		return nil, errors.New("it is corrupt: checksum mismatch")
	}
	h := &Header{sequence: binary.BigEndian.Uint64(b[sequenceAt:])}
	uuid, err := hex.DecodeString(strings.ReplaceAll(string(b[uuidAt:uuidAt+36]), "-", ""))
	copy(h.UUID[:], uuid)
	text, _, _ := bytes.Cut(b[jsonAt:], []byte{0})
	if err = errors.Join(err, json.Unmarshal(text, &h.meta)); err != nil {
		return nil, err
	}
	ownLayout := len(h.meta.Segments) == 1 && h.meta.Segments["0"] == dataSegment(h.Cipher()) && h.meta.Keyslots != nil
	if !ownLayout || keySizes[h.Cipher()] == 0 {
		return nil, errors.New("cairn has not created it: its cipher or its layout is not supported")
	}
	return h, nil
}

func checksum(header []byte) []byte {
	header = bytes.Clone(header)
	clear(header[checksumAt:checksumEnd])
	sum := sha256.Sum256(header)
	return sum[:]
}

func random(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return b
}
