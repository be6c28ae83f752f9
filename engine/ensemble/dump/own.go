package dump

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"cairn/engine/ensemble/znode"
)

// Own is one of cairn's internal znodes (under /cairn) that a backup includes. These znodes hold
// configuration that operators created through other APIs, such as Kafka ACLs, quotas and users.
// The rest of /cairn is not backed up.
type Own struct {
	Path string `json:"path"`
	Data []byte `json:"data,omitempty"`
}

// The magic number and maximum size of a backup's optional trailer, which holds the internal znodes
// for ACLs, quotas and users (see FORMAT.md).
const (
	ownMagic    = "cairnow1"
	ownBytesMax = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// WriteOwn appends the trailer with the given internal znodes to a backup. If there are none, it
// writes nothing, so that older releases can read the file.
func WriteOwn(w io.Writer, own []Own) error {
	if len(own) == 0 {
		return nil
	}
	payload, err := json.Marshal(own)
	if err != nil {
		return fmt.Errorf("write a backup: %w", err)
	}
	if len(payload) > ownBytesMax {
		return fmt.Errorf("write a backup: the ACLs, quotas and users (%d znodes) take %d bytes; the maximum is %d", len(own), len(payload), ownBytesMax)
	}
	b := binary.LittleEndian.AppendUint32([]byte(ownMagic), uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(payload, castagnoli))
	_, err = w.Write(append(b, payload...))
	return err
}

// readOwn reads the optional trailer that follows a backup.
func readOwn(r io.Reader) ([]Own, error) {
	damaged := func(err error) ([]Own, error) {
		return nil, fmt.Errorf("%w: invalid trailer after the znodes: %w", znode.ErrSnapshot, err)
	}
	var head [len(ownMagic) + 8]byte
	if _, err := io.ReadFull(r, head[:]); err == io.EOF {
		return nil, nil
	} else if err != nil {
		return damaged(err)
	}
	length := binary.LittleEndian.Uint32(head[len(ownMagic):])
	if string(head[:len(ownMagic)]) != ownMagic || length > ownBytesMax {
		return damaged(fmt.Errorf("unexpected header %q", head))
	}
	var payload bytes.Buffer
	if _, err := io.CopyN(&payload, r, int64(length)); err != nil {
		return damaged(err)
	}
	if crc32.Checksum(payload.Bytes(), castagnoli) != binary.LittleEndian.Uint32(head[len(ownMagic)+4:]) {
		return damaged(errors.New("checksum mismatch"))
	}
	if n, err := r.Read(head[:1]); n != 0 || err != io.EOF {
		return damaged(errors.New("unexpected data at the end of the file"))
	}
	var own []Own
	if err := json.Unmarshal(payload.Bytes(), &own); err != nil {
		return damaged(err)
	}
	return own, nil
}

// endRecord is the first payload byte of a backup's last frame (znode/backup.go).
const endRecord = 7

// bodyReader reads a backup up to the end of its last frame, and leaves the trailer unread. It
// passes an incomplete frame through unchanged, for the parser to reject.
type bodyReader struct {
	r    *bufio.Reader
	left int64 // unread bytes of the current frame, including its header
	last bool
}

func newBodyReader(r *bufio.Reader) *bodyReader {
	return &bodyReader{r: r, left: int64(len(znode.BackupMagic))}
}

// Read implements io.Reader.
func (t *bodyReader) Read(p []byte) (int, error) {
	if t.left == 0 {
		if t.last {
			return 0, io.EOF
		}
		head, _ := t.r.Peek(9)
		if len(head) < 9 {
			return t.r.Read(p)
		}
		t.left = 8 + int64(binary.LittleEndian.Uint32(head))
		t.last = head[8] == endRecord
	}
	n, err := t.r.Read(p[:min(int64(len(p)), t.left)])
	t.left -= int64(n)
	return n, err
}
