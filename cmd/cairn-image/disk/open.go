package disk

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// sizeMax is the largest uncompressed image that Open accepts. The limit is needed because a small
// compressed file can expand to any size.
const sizeMax = 4 << 30

// Open reads a whole image into memory. It detects xz and zstd compression by the magic bytes.
// Because it reads everything, a corrupt download is detected before any disk is written.
func Open(path string) (*Memory, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	r, err := decompressed(bufio.NewReaderSize(f, chunkSize))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	m := NewMemory(sizeMax)
	for buf, at := make([]byte, chunkSize), int64(0); ; {
		n, err := fill(r, buf)
		if _, full := m.WriteAt(buf[:n], at); full != nil {
			return nil, fmt.Errorf("%s expands to more than %d bytes, too large for a cairn image", path, int64(sizeMax))
		}
		at += int64(n)
		if err == io.EOF {
			m.size = at
			return m, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s is damaged or incomplete (after %d bytes of the image): %w; download it again", path, at, err)
		}
	}
}

// fill reads until buf is full. Unlike io.ReadFull, it returns the reader's own error, so that a
// normal end (io.EOF) can be told from a truncated compressed stream (io.ErrUnexpectedEOF).
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	return n, err
}

func decompressed(r *bufio.Reader) (io.Reader, error) {
	magic, err := r.Peek(6)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the first bytes: %w", err)
	case string(magic) == "\xFD7zXZ\x00":
		return xz.NewReader(r)
	case string(magic[:4]) == "\x28\xB5\x2F\xFD":
		return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(1<<30))
	case string(magic[:4]) == "QFI\xFB":
		return nil, errors.New("the file is a qcow2 disk; use the raw or compressed image from which it was made")
	}
	return r, nil
}
