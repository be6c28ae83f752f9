// Package auditcheck verifies audit trails on the client, from records, checkpoints and a public key.
// It follows the formats in docs/reference/audit.md, and shares no code with the node that signs. It trusts
// nothing that a cluster says unless a checkpoint confirms it, and starts no goroutine.
package auditcheck

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

const (
	// sizeMax keeps the size of a tree far from an overflow.
	sizeMax = 1 << 56
	// linesMax exceeds the lines of a checkpoint with the 100 signatures that a note may have.
	linesMax = 200
	// signaturePrefix begins each signature line of a note.
	signaturePrefix = "— "
)

// ErrOtherKey means that a checkpoint has no signature of the key.
var ErrOtherKey = errors.New("it is not signed with this key")

// Key verifies checkpoints.
type Key struct{ verifiers note.Verifiers }

// ParseKey parses one or more public keys, as a cluster has them over time. Any of them is accepted.
func ParseKey(text string) (Key, error) {
	invalid := errors.New("not an audit key, which is one line that begins with cairn-audit+")
	var all []note.Verifier
	for _, word := range slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(text, "\ufeff", " ")))) {
		v, err := note.NewVerifier(word)
		if err != nil {
			return Key{}, invalid
		}
		all = append(all, v)
	}
	if len(all) == 0 {
		return Key{}, invalid
	}
	return Key{note.VerifierList(all...)}, nil
}

// Checkpoint is a checkpoint with a valid signature.
type Checkpoint struct {
	Origin    string
	Topic     string
	Partition int32
	Size      int64
	Root      tlog.Hash
	// The tree has the records below Offset. The log must still have those from StartOffset on, of which
	// the first is the leaf StartSize.
	Offset, StartSize, StartOffset int64
	// Trimmed counts the offsets that were deleted other than by retention.
	Trimmed int64
	Time    time.Time
	// Reason says why the origin has replaced another one, if it has.
	Reason string
	// Frontier has the roots of the tree's complete subtrees, if they are known. See SetFrontier.
	Frontier []tlog.Hash
}

// Open verifies and parses a signed checkpoint.
func (k Key) Open(signed string) (*Checkpoint, error) {
	n, err := note.Open([]byte(signed), k.verifiers)
	switch {
	case errors.As(err, new(*note.UnverifiedNoteError)):
		return nil, ErrOtherKey
	case errors.As(err, new(*note.InvalidSignatureError)):
		return nil, errors.New("its signature is invalid")
	case err != nil:
		return nil, errors.New("it is not a signed checkpoint")
	}
	c, ok := parse(n.Text)
	if !ok {
		return nil, errors.New("it is not a checkpoint of cairn")
	}
	return c, nil
}

// parse parses the text of a checkpoint. It ignores extension lines that it does not know.
func parse(text string) (*Checkpoint, bool) {
	lines := strings.Split(text, "\n")
	origin := strings.Split(lines[0], "/")
	if len(lines) < 3 || len(origin) < 4 || origin[0] != "cairn" {
		return nil, false
	}
	valid := true
	number := func(text string, bits int) int64 {
		n, err := strconv.ParseUint(text, 10, bits)
		valid = valid && err == nil
		return int64(n)
	}
	c := &Checkpoint{Origin: lines[0], Topic: origin[1], Partition: int32(number(origin[2], 31)), Size: number(lines[1], 63), Offset: -1, StartSize: -1}
	for _, line := range lines[3:] {
		switch f := strings.Split(line, " "); {
		case f[0] == "offset" && len(f) == 2:
			c.Offset = number(f[1], 63)
		case f[0] == "start" && len(f) == 3:
			c.StartSize, c.StartOffset = number(f[1], 63), number(f[2], 63)
		case f[0] == "trimmed" && len(f) == 2:
			c.Trimmed = number(f[1], 63)
		case f[0] == "time" && len(f) == 2:
			c.Time, _ = time.Parse(time.RFC3339, f[1]) // only for messages
		case f[0] == "previous" && len(f) == 5:
			c.Reason = f[4]
		}
	}
	var err error
	c.Root, err = tlog.ParseHash(lines[2])
	return c, valid && err == nil && c.Size <= sizeMax && c.StartSize >= 0 && c.StartSize <= c.Size && c.StartOffset <= c.Offset
}

// SetFrontier sets Frontier from hashes that are separated by spaces, if they yield the signed root.
func (c *Checkpoint) SetFrontier(text string) {
	hashes, err := ParseHashes(strings.Fields(text))
	if t, ok := frontierOf(c.Size, hashes); err == nil && ok && t.root() == c.Root {
		c.Frontier = hashes
	}
}

// ParseHashes parses hashes in base64.
func ParseHashes(texts []string) (hashes []tlog.Hash, err error) {
	hashes = make([]tlog.Hash, len(texts))
	for i, text := range texts {
		if hashes[i], err = tlog.ParseHash(text); err != nil {
			return nil, fmt.Errorf("%.60q is not a hash", text)
		}
	}
	return hashes, nil
}

// Read verifies the checkpoints in a text that has any number of them, one after the other. Line ends,
// indentation and empty lines do not matter, because mail and editors change them.
func (k Key) Read(r io.Reader) (all []*Checkpoint, err error) {
	var text, signatures []string
	first := 0
	finish := func() error {
		if len(text)+len(signatures) == 0 {
			return nil
		}
		c, err := k.Open(strings.Join(text, "\n") + "\n\n" + strings.Join(signatures, "\n") + "\n")
		if err != nil {
			return fmt.Errorf("the checkpoint at line %d: %w", first, err)
		}
		all, text, signatures = append(all, c), nil, nil
		return nil
	}
	lines := bufio.NewScanner(r)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\ufeff")) // joined files have several marks
		signature := strings.HasPrefix(line, signaturePrefix)
		if line == "" {
			continue
		}
		if !signature && len(signatures) > 0 || len(text)+len(signatures) > linesMax {
			if err := finish(); err != nil {
				return nil, err
			}
		}
		if len(text)+len(signatures) == 0 {
			first = n
		}
		if signature {
			signatures = append(signatures, line)
		} else {
			text = append(text, line)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("not a file of checkpoints: %w", err)
	}
	if err := finish(); err != nil {
		return nil, err
	}
	return all, nil
}
