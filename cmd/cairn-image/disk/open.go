package disk

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// sizeMax is the largest image that Open takes: a small file can unpack to anything.
const sizeMax = 4 << 30

// Open reads a whole image into memory: plain, .xz or .zst, told apart by their first bytes. Since
// all of it is read, a damaged download is found before any card is touched.
func Open(path string) (*Memory, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it is only read
	r, err := unpacked(bufio.NewReaderSize(f, chunkSize))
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

// fill fills buf. Unlike io.ReadFull it keeps the reader's own error: io.EOF is the regular end, and
// a packed stream that breaks off says io.ErrUnexpectedEOF.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	return n, err
}

func unpacked(r *bufio.Reader) (io.Reader, error) {
	magic, err := r.Peek(6)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the first bytes: %w", err)
	case string(magic) == "\xFD7zXZ\x00":
		return xz.NewReader(r)
	case string(magic[:4]) == "\x28\xB5\x2F\xFD":
		return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(1<<30))
	}
	return r, nil
}
