package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Opener decompresses the records of batches. It reuses its decoders and one buffer between calls,
// so use one Opener for many batches. It is not safe for concurrent use. The zero value is ready to
// use.
type Opener struct {
	buf  []byte
	src  bytes.Reader
	gzip *gzip.Reader
	lz4  *lz4.Reader
	zstd *zstd.Decoder
	// zstdMax is the size limit with which the zstd decoder was created.
	zstdMax int
}

// keepMax is the largest buffer, in bytes, that an Opener keeps for the next batch.
const keepMax = 1 << 20

// Records returns the uncompressed records of the complete batch b, whose header is h. The result
// points into b if the batch is not compressed. Otherwise it is the Opener's buffer, valid until
// the next call.
//
// At most bytesMax bytes are decompressed. Memory grows with the actual output, not with the size
// that the compressed data claims. Errors: ErrTooLarge, ErrCodec, ErrTruncated.
func (o *Opener) Records(h *Header, b []byte, bytesMax int) ([]byte, error) {
	if len(b) < h.Size() {
		return nil, fmt.Errorf("%w: only %d of %d bytes", ErrTruncated, len(b), h.Size())
	}
	return o.decompress(h.Attributes.Codec(), b[HeaderSize:h.Size()], bytesMax)
}

func (o *Opener) decompress(codec Codec, compressed []byte, bytesMax int) ([]byte, error) {
	if codec == None {
		return compressed, nil
	}
	if cap(o.buf) > keepMax {
		o.buf = nil
	}
	o.src.Reset(compressed)
	var out []byte
	var err error
	switch codec {
	case Gzip:
		out, err = o.openGzip(bytesMax)
	case Snappy:
		out, err = o.openSnappy(compressed, bytesMax)
	case LZ4:
		out, err = o.openLZ4(bytesMax)
	case Zstd:
		out, err = o.openZstd(bytesMax)
	default:
		err = fmt.Errorf("unknown codec %d", codec)
	}
	o.src.Reset(nil)
	if err != nil {
		if errors.Is(err, ErrTooLarge) {
			return nil, err
		}
		if zstdTooLarge(err) {
			return nil, fmt.Errorf("%w: %w", ErrTooLarge, err)
		}
		return nil, fmt.Errorf("%w: %v: %w", ErrCodec, codec, err)
	}
	o.buf = out
	return out, nil
}

// drain reads r to its end into the Opener's buffer, growing the buffer as data arrives.
func (o *Opener) drain(r io.Reader, bytesMax int) ([]byte, error) {
	out := o.buf[:0]
	if cap(out) == 0 {
		out = make([]byte, 0, min(16<<10, bytesMax+1))
	}
	for {
		if len(out) > bytesMax {
			return nil, tooLarge(bytesMax)
		}
		if len(out) == cap(out) {
			out = append(out, 0)[:len(out)]
		}
		n, err := r.Read(out[len(out):cap(out)])
		out = out[:len(out)+n]
		if err == io.EOF {
			if len(out) > bytesMax {
				return nil, tooLarge(bytesMax)
			}
			return out, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func tooLarge(bytesMax int) error {
	return fmt.Errorf("%w: decompresses to more than %d bytes", ErrTooLarge, bytesMax)
}

func (o *Opener) openGzip(bytesMax int) ([]byte, error) {
	if o.gzip == nil {
		r, err := gzip.NewReader(&o.src)
		if err != nil {
			return nil, err
		}
		o.gzip = r
	} else if err := o.gzip.Reset(&o.src); err != nil {
		return nil, err
	}
	return o.drain(o.gzip, bytesMax)
}

func (o *Opener) openLZ4(bytesMax int) ([]byte, error) {
	if o.lz4 == nil {
		o.lz4 = lz4.NewReader(&o.src)
	} else {
		o.lz4.Reset(&o.src)
	}
	return o.drain(o.lz4, bytesMax)
}

// zstdWindowMax is the largest window that the zstd decoder may allocate, in bytes. The format
// recommends that every decoder support 8 MiB.
const zstdWindowMax = 8 << 20

// zstdTooLarge reports whether a decoder would have needed more memory than it was given.
func zstdTooLarge(err error) bool {
	return errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded)
}

func (o *Opener) openZstd(bytesMax int) ([]byte, error) {
	if o.zstd == nil || o.zstdMax != bytesMax {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(uint64(max(min(bytesMax, zstdWindowMax), zstd.MinWindowSize))))
		if err != nil {
			return nil, err
		}
		o.zstd, o.zstdMax = d, bytesMax
	}
	if err := o.zstd.Reset(&o.src); err != nil {
		return nil, err
	}
	out, err := o.drain(o.zstd, bytesMax)
	if resetErr := o.zstd.Reset(nil); err == nil && resetErr != nil {
		err = resetErr
	}
	return out, err
}

// xerialMagic starts the snappy-java framing, which Kafka's Java clients write: the magic, the
// version and the lowest compatible version as int32, and then blocks, each prefixed with its
// length as int32. Other clients write a single unframed block. Both forms are accepted.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const xerialHeaderSize = 16

func (o *Opener) openSnappy(compressed []byte, bytesMax int) ([]byte, error) {
	out := o.buf[:0]
	if !bytes.HasPrefix(compressed, xerialMagic) {
		return appendSnappy(out, compressed, bytesMax)
	}
	if len(compressed) < xerialHeaderSize {
		return nil, fmt.Errorf("%w: incomplete xerial header", ErrTruncated)
	}
	compressed = compressed[xerialHeaderSize:]
	for len(compressed) > 0 {
		if len(compressed) < 4 {
			return nil, fmt.Errorf("%w: incomplete xerial block length", ErrTruncated)
		}
		n := binary.BigEndian.Uint32(compressed)
		compressed = compressed[4:]
		if uint64(n) > uint64(len(compressed)) {
			return nil, fmt.Errorf("%w: xerial block length %d exceeds the remaining size %d", ErrTruncated, n, len(compressed))
		}
		var err error
		if out, err = appendSnappy(out, compressed[:n], bytesMax); err != nil {
			return nil, err
		}
		compressed = compressed[n:]
	}
	return out, nil
}

// snappyRatioMax exceeds snappy's best possible compression ratio, which encodes 64 bytes in 3. A
// block that claims a higher ratio is invalid, and is rejected before memory is allocated for it.
const snappyRatioMax = 64

func appendSnappy(out, block []byte, bytesMax int) ([]byte, error) {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return nil, err
	}
	if n < 0 || n > bytesMax-len(out) {
		return nil, tooLarge(bytesMax)
	}
	if n > len(block)*snappyRatioMax {
		return nil, fmt.Errorf("block of size %d claims an impossible decompressed size of %d", len(block), n)
	}
	if cap(out)-len(out) < n {
		grown := make([]byte, len(out), max(len(out)+n, min(2*cap(out), bytesMax)))
		copy(grown, out)
		out = grown
	}
	decoded, err := snappy.Decode(out[len(out):len(out)+n], block)
	if err != nil {
		return nil, err
	}
	if len(decoded) != n {
		return nil, fmt.Errorf("block of size %d decompresses to size %d instead of the declared %d", len(block), len(decoded), n)
	}
	return out[:len(out)+n], nil
}
