package recordfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/transform"

	"cairn/engine/format/charset"
	"cairn/platform/plaintext"
)

// text is a file that can be read any number of times as UTF-8, with "\n" as the only line end.
type text struct {
	source  io.ReaderAt
	size    int64
	charset charset.Charset
	loneCR  bool   // lines end in "\r" alone, as in Excel's "CSV (Macintosh)"
	head    []byte // the first headBytes of the text
}

func openText(source io.ReaderAt, size int64, encodingName string) (text, error) {
	t := text{source: source, size: size}
	if err := t.setEncoding(encodingName); err != nil {
		return t, err
	}
	var err error
	if t.head, err = io.ReadAll(io.LimitReader(t.reader(nil), headBytes)); err != nil {
		return t, err
	}
	if !t.isBinary() && !bytes.Contains(t.head, []byte("\n")) {
		t.loneCR = true
		t.head = bytes.ReplaceAll(t.head, []byte("\r"), []byte("\n"))
	}
	return t, nil
}

func (t *text) isBinary() bool { return t.charset.Name == charset.Binary }

// encodingName returns the name of the encoding in which the file is read.
func (t *text) encodingName() string {
	if t.charset.Name == charset.Auto {
		return charset.UTF8
	}
	return t.charset.Name
}

// raw returns a reader of the file's bytes.
func (t *text) raw() io.Reader { return io.NewSectionReader(t.source, 0, t.size) }

func (t *text) reader(progress func(int64)) io.Reader {
	return transform.NewReader(t.decoded(progress), lineEnds{loneCR: t.loneCR})
}

// decoded returns a reader of the text with its original line ends.
func (t *text) decoded(progress func(int64)) io.Reader {
	// A transform.Reader reads only 4 KiB at a time.
	r := &meter{r: bufio.NewReaderSize(t.raw(), 64<<10), size: t.size, report: progress}
	if t.isBinary() {
		return r
	}
	return transform.NewReader(r, plaintext.NewDecoder(t.charset.Encoding))
}

// meter reports progress, and detects a file that has become shorter since it was opened.
type meter struct {
	r          io.Reader
	read, size int64
	report     func(int64) // may be nil
}

func (m *meter) Read(b []byte) (int, error) {
	n, err := m.r.Read(b)
	m.read += int64(n)
	if m.report != nil {
		m.report(m.read)
	}
	if err == io.EOF && m.read < m.size {
		err = errors.New("the file was truncated while it was being read")
	}
	return n, err
}

// lineEnds is a transform.Transformer that replaces "\r\n" with "\n".
type lineEnds struct {
	transform.NopResetter
	loneCR bool // also replace a "\r" that no "\n" follows
}

func (l lineEnds) Transform(dst, src []byte, atEOF bool) (written, read int, _ error) {
	for ; read < len(src); read++ {
		plain, _, _ := bytes.Cut(src[read:], []byte("\r"))
		n := copy(dst[written:], plain)
		written += n
		read += n
		if read == len(src) {
			break
		}
		c := src[read]
		switch last := read == len(src)-1; {
		case c != '\r':
		case last && !atEOF:
			return written, read, transform.ErrShortSrc
		case !last && src[read+1] == '\n':
			continue
		case l.loneCR:
			c = '\n'
		}
		if written == len(dst) {
			return written, read, transform.ErrShortDst
		}
		dst[written] = c
		written++
	}
	return written, read, nil
}

// errTooLong means that the text of a record exceeds window.bytesMax.
var errTooLong = errors.New("the record is too long")

// window is the reader beneath encoding/csv and encoding/json, which would both buffer a record of
// any size. It fails when the record gets too long. It also keeps the text that the parser has read
// but not yet consumed, to convert the parser's byte offsets into line numbers.
type window struct {
	r        io.Reader
	bytesMax int
	pending  []byte
	offset   int64 // of pending[0] in the text
	line     int   // on which pending[0] is
}

func (w *window) Read(b []byte) (int, error) {
	if len(w.pending) > w.bytesMax {
		return 0, errTooLong
	}
	n, err := w.r.Read(b)
	w.pending = append(w.pending, b[:n]...)
	return n, err
}

// consume drops the text before an offset.
func (w *window) consume(offset int64) {
	n := int(offset - w.offset)
	w.line = w.lineAt(n)
	w.pending = w.pending[n:]
	w.offset = offset
}

// lineAt returns the line on which pending[i] is.
func (w *window) lineAt(i int) int { return w.line + bytes.Count(w.pending[:i], []byte("\n")) }

// skip returns the index of the first pending byte that is not one of the given characters.
func (w *window) skip(characters string) int {
	return len(w.pending) - len(bytes.TrimLeft(w.pending, characters))
}
