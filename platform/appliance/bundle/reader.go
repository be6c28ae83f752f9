package bundle

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"
)

// Reasons to refuse an update file.
var (
	ErrFormat    = errors.New("this is not a valid cairn update file")
	ErrKey       = errors.New("the update is not signed by a key that this machine trusts")
	ErrBoard     = errors.New("the update is for another kind of machine")
	ErrOlder     = errors.New("the update is older than this machine accepts")
	ErrTooLarge  = errors.New("the update is too large for this machine")
	ErrTruncated = errors.New("the update file is truncated: download it again")
	ErrTrailing  = errors.New("the update file has unexpected trailing bytes: download it again")
	ErrDamaged   = errors.New("the update file is corrupt: download it again")
)

// Policy defines which updates a machine accepts.
type Policy struct {
	Keys    []ed25519.PublicKey // at least one of these keys must have signed
	Board   string
	Index   uint64 // minimum rollback index
	SizeMax int64  // maximum total size of the files
}

// Reader streams the files of an update in order. A file's checksum is verified only at its end, so
// do not use its content before Read has returned io.EOF or Next has returned the following file.
type Reader struct {
	Manifest Manifest // already verified against the signature and the Policy

	source io.Reader
	next   int       // index of the file that Next returns
	left   int64     // unread bytes of the current file
	hash   hash.Hash // running checksum of the bytes read from the current file
	err    error     // sticky error
}

// Open reads and verifies an update's header. If the machine must not install the update, the error
// wraps one of this package's Err values.
func Open(source io.Reader, p Policy) (*Reader, error) {
	head, err := readHead(source)
	if err != nil {
		return nil, err
	}
	if err := verify(source, head, p.Keys); err != nil {
		return nil, err
	}
	m, err := manifestOf(head)
	if err != nil {
		return nil, err
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	switch {
	case m.Board != p.Board:
		return nil, fmt.Errorf("%w: it is for %q, this machine is %q", ErrBoard, m.Board, p.Board)
	case m.Index < p.Index:
		return nil, fmt.Errorf("%w: version %s has rollback index %d, the lowest allowed is %d", ErrOlder, m.Version, m.Index, p.Index)
	case m.Size() > p.SizeMax:
		return nil, fmt.Errorf("%w: it has %d bytes, at most %d are allowed", ErrTooLarge, m.Size(), p.SizeMax)
	}
	return &Reader{Manifest: m, source: source, hash: sha256.New()}, nil
}

// Describe returns an update's manifest without verifying its signature. It is for tools that only
// forward the update.
func Describe(source io.Reader) (m Manifest, err error) {
	head, err := readHead(source)
	if err != nil {
		return m, err
	}
	return manifestOf(head)
}

func manifestOf(head []byte) (m Manifest, err error) {
	if err := json.Unmarshal(head[len(magic)+4:], &m); err != nil {
		return m, fmt.Errorf("%w: its manifest cannot be read: %w", ErrFormat, err)
	}
	return m, nil
}

// readHead reads the signed part of the file: the magic, the length and the manifest.
func readHead(source io.Reader) ([]byte, error) {
	head := make([]byte, len(magic)+4)
	n, err := io.ReadFull(source, head)
	start := min(n, len(magic))
	switch {
	case string(head[:start]) != magic[:start], errors.Is(err, io.EOF): // io.EOF: the file is empty
		return nil, ErrFormat
	case err != nil:
		return nil, short(err)
	}
	length := binary.BigEndian.Uint32(head[len(magic):])
	if length > manifestMax {
		return nil, fmt.Errorf("%w: its manifest has %d bytes, at most %d are allowed", ErrFormat, length, manifestMax)
	}
	signed := make([]byte, len(head)+int(length))
	if _, err := io.ReadFull(source, signed[copy(signed, head):]); err != nil {
		return nil, short(err)
	}
	return signed, nil
}

// verify reads the signatures and looks for one by a trusted key.
func verify(source io.Reader, signed []byte, keys []ed25519.PublicKey) error {
	var count [1]byte
	if _, err := io.ReadFull(source, count[:]); err != nil {
		return short(err)
	}
	if count[0] == 0 || count[0] > signaturesMax {
		return fmt.Errorf("%w: it has %d signatures, 1 to %d are allowed", ErrFormat, count[0], signaturesMax)
	}
	trusted, wrong, signers := false, false, []string(nil)
	for range count[0] {
		b := make([]byte, ed25519.PublicKeySize+ed25519.SignatureSize)
		if _, err := io.ReadFull(source, b); err != nil {
			return short(err)
		}
		key := ed25519.PublicKey(b[:ed25519.PublicKeySize])
		signers = append(signers, Fingerprint(key))
		if slices.ContainsFunc(keys, func(k ed25519.PublicKey) bool { return k.Equal(key) }) {
			ok := ed25519.Verify(key, signed, b[ed25519.PublicKeySize:])
			trusted, wrong = trusted || ok, wrong || !ok
		}
	}
	switch {
	case trusted:
		return nil
	case wrong:
		return fmt.Errorf("%w: its signature does not match its manifest", ErrDamaged)
	}
	return fmt.Errorf("%w: it is signed by %s", ErrKey, strings.Join(signers, ", "))
}

// short maps an unexpected end of input to ErrTruncated, and wraps other read errors.
func short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrTruncated
	}
	return fmt.Errorf("read the update: %w", err)
}

// Next verifies the rest of the current file and advances to the next file. After the last file it
// checks that no bytes follow, and returns io.EOF.
func (r *Reader) Next() (File, error) {
	if r.next > 0 {
		if _, err := io.Copy(io.Discard, r); err != nil {
			return File{}, err
		}
	}
	if r.next == len(r.Manifest.Files) {
		n, err := io.ReadFull(r.source, make([]byte, 1))
		switch {
		case n > 0:
			return File{}, r.end(ErrTrailing)
		case !errors.Is(err, io.EOF):
			return File{}, r.end(fmt.Errorf("read the update: %w", err))
		}
		return File{}, io.EOF
	}
	f := r.Manifest.Files[r.next]
	r.next++
	r.left = f.Size
	r.hash.Reset()
	return f, nil
}

// Read reads from the current file. It returns io.EOF only after the whole file has matched the
// checksum in the manifest.
func (r *Reader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	if r.next == 0 {
		return 0, errors.New("read the update: Read was called before Next")
	}
	if r.left == 0 {
		f := r.Manifest.Files[r.next-1]
		if Sum(r.hash.Sum(nil)) != f.Sum {
			return 0, r.end(fmt.Errorf("%w: the checksum of %s does not match the manifest", ErrDamaged, f.Name))
		}
		return 0, io.EOF
	}
	n, err := r.source.Read(p[:min(int64(len(p)), r.left)])
	r.left -= int64(n)
	r.hash.Write(p[:n])
	if err != nil && (r.left > 0 || !errors.Is(err, io.EOF)) {
		return n, r.end(short(err))
	}
	return n, nil
}

func (r *Reader) end(err error) error {
	r.err = err
	return err
}
