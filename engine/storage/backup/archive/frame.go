package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// kind is the type of a frame.
type kind byte

// The frame types. FORMAT.md gives their order and their payloads.
const (
	kindHeader  kind = 'H'
	kindTopic   kind = 'T'
	kindOffsets kind = 'G'
	kindShares  kind = 'Q'
	kindState   kind = 'S'
	kindTree    kind = 'Z'
	kindRecords kind = 'R'
	kindStart   kind = 'D'
	kindEnd     kind = 'E'
	kindFailure kind = 'X'
)

// The sizes of a frame's parts: its type and length, and each of its two checksums.
const (
	headBytes = 5
	sumBytes  = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frameWriter writes frames. Each checksum covers all earlier frames too, so that a reader detects
// frames that are missing, repeated or reordered.
type frameWriter struct {
	w     io.Writer
	magic string // precedes the first frame; empty once it is written
	sum   uint32
	err   error // the first error; later writes do nothing
}

// write writes a frame whose payload is the concatenation of the parts.
func (f *frameWriter) write(k kind, parts ...[]byte) error {
	length := 0
	for _, p := range parts {
		length += len(p)
	}
	if length > FrameBytesMax {
		return fmt.Errorf("%w: a frame has %d bytes, the limit is %d", ErrTooLarge, length, FrameBytesMax)
	}
	if f.magic != "" {
		f.put([]byte(f.magic))
		f.magic = ""
	}
	head := binary.BigEndian.AppendUint32([]byte{byte(k)}, uint32(length))
	f.sum = crc32.Update(f.sum, castagnoli, head)
	f.put(binary.BigEndian.AppendUint32(head, f.sum))
	for _, p := range parts {
		f.sum = crc32.Update(f.sum, castagnoli, p)
		f.put(p)
	}
	f.put(binary.BigEndian.AppendUint32(nil, f.sum))
	return f.err
}

func (f *frameWriter) put(b []byte) {
	if f.err == nil {
		_, f.err = f.w.Write(b)
	}
}

// frameReader reads and verifies frames.
type frameReader struct {
	r        io.Reader
	bytesMax int64
	sum      uint32
	position int64 // of the next byte

	// The current frame. The payload is valid until the next call of the next method.
	kind    kind
	payload []byte
}

// next reads the next frame. It verifies the length before it allocates memory for the payload.
func (f *frameReader) next() error {
	var head [headBytes + sumBytes]byte
	if err := f.readChecked(head[:]); err != nil {
		return err
	}
	length := int64(binary.BigEndian.Uint32(head[1:]))
	switch {
	case length > FrameBytesMax:
		return f.damaged("a frame has %d bytes, the limit is %d", length, FrameBytesMax)
	case length > f.bytesMax:
		return fmt.Errorf("%w: a frame has %d bytes, the limit is %d", ErrTooLarge, length, f.bytesMax)
	}
	size := int(length) + sumBytes
	if cap(f.payload) < size {
		f.payload = make([]byte, size, size+size/8)
	}
	if err := f.readChecked(f.payload[:size]); err != nil {
		return err
	}
	f.kind, f.payload = kind(head[0]), f.payload[:length]
	if f.kind == kindFailure {
		return fmt.Errorf("the node could not complete the backup: %s", printable(string(f.payload)))
	}
	return nil
}

// readChecked fills b, and verifies the checksum in its last bytes.
func (f *frameReader) readChecked(b []byte) error {
	if err := f.read(b); err != nil {
		return err
	}
	data, sum := b[:len(b)-sumBytes], b[len(b)-sumBytes:]
	if f.sum = crc32.Update(f.sum, castagnoli, data); f.sum != binary.BigEndian.Uint32(sum) {
		return f.damaged("checksum mismatch")
	}
	return nil
}

func (f *frameReader) read(b []byte) error {
	n, err := io.ReadFull(f.r, b)
	f.position += int64(n)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated after %d bytes", ErrDamaged, f.position)
	}
	return err
}

// end verifies that no bytes follow the current frame.
func (f *frameReader) end() error {
	switch _, err := io.ReadFull(f.r, make([]byte, 1)); err {
	case io.EOF:
		return nil
	case nil:
		return f.damaged("unexpected data follows the end of the backup")
	default:
		return err
	}
}

func (f *frameReader) damaged(format string, args ...any) error {
	return fmt.Errorf("%w before byte %d: %s", ErrDamaged, f.position, fmt.Sprintf(format, args...))
}
