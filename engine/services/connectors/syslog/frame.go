package syslog

import (
	"bytes"
	"errors"
	"fmt"

	"cairn/engine/servicekit/logline"
)

// supply tells a framer whether it can wait for more bytes.
type supply int

const (
	more   supply = iota // it can
	full                 // the buffer cannot grow, so a message must be split
	quiet                // the sender has paused after a NUL
	closed               // the connection has ended
)

// piece is a message, or a part of one that exceeds the buffer. Its data points into the buffer.
type piece struct {
	data        []byte
	first, last bool
	// missing is the number of bytes of a counted message that have never arrived, and unended means
	// that the stream has ended in place of a trailer.
	missing int
	unended bool
	// txn and command are those of a RELP frame.
	txn     int
	command string
}

// A framer finds messages in a stream of bytes. Its method next returns the first piece of the
// buffer and the number of bytes that it has consumed. If that number is 0, it needs more bytes.
type framer interface {
	next(buf []byte, s supply) (p piece, n int, err error)
}

// digitsMax is the number of digits in a length or a transaction number.
const digitsMax = 9

// number parses the digits at the start of b. It stops after digitsMax of them.
func number(b []byte) (value, digits int) {
	for ; digits < min(len(b), digitsMax) && b[digits] >= '0' && b[digits] <= '9'; digits++ {
		value = value*10 + int(b[digits]-'0')
	}
	return value, digits
}

// streamFramer reads both framings of RFC 6587, and decides between them for each message:
//
//	LENGTH SP MESSAGE    octet counting
//	MESSAGE TRAILER      where the trailer is LF, CR LF or NUL
//
// Every stream is valid. A line that only begins with a number stays a line, because the first counted
// message must start with "<". A NUL is a trailer only before "<" or a pause, so that binary data
// stays whole.
type streamFramer struct {
	counted   bool // a counted message has been seen
	remaining int  // the bytes of a counted message that are still to come
	inLine    bool // a part of the current line has been returned
}

func (f *streamFramer) next(buf []byte, s supply) (piece, int, error) {
	if len(buf) == 0 {
		return piece{}, 0, nil
	}
	if f.remaining > 0 {
		p, n := f.countedPiece(buf, 0, f.remaining, s)
		return p, n, nil
	}
	if length, digits := number(buf); !f.inLine && length > 0 && len(buf) > digits+1 && buf[digits] == ' ' && (f.counted || buf[digits+1] == '<') {
		f.counted = true
		p, n := f.countedPiece(buf, digits+1, length, s)
		return p, n, nil
	}
	p, n := f.linePiece(buf, s)
	return p, n, nil
}

func (f *streamFramer) countedPiece(buf []byte, start, length int, s supply) (piece, int) {
	p, n := piece{first: start > 0, last: true}, min(length, len(buf)-start)
	switch {
	case n == length || s == closed:
		f.remaining, p.missing = 0, length-n
	case s == full:
		n = logline.Cut(buf[start:], n-1)
		p.last, f.remaining = false, length-n
	default:
		return piece{}, 0
	}
	p.data = buf[start : start+n]
	return p, start + n
}

func (f *streamFramer) linePiece(buf []byte, s supply) (piece, int) {
	line, _, ended := bytes.Cut(buf, []byte("\n"))
	p, n := piece{first: !f.inLine, last: true}, len(line)+1
	switch nul := bytes.Index(line, []byte("\x00<")); {
	case nul >= 0:
		p.data, n = line[:nul], nul+1
	case ended:
		p.data = bytes.TrimSuffix(line, []byte("\r"))
	case s == closed || s == quiet:
		p.data, n = bytes.TrimSuffix(line, []byte{0}), len(line)
		p.unended = len(p.data) == n
	case s == full:
		n = logline.Cut(line, len(line)-1) // the last byte may begin a trailer
		p.data, p.last = line[:n], false
	default:
		return piece{}, 0
	}
	f.inLine = !p.last
	return p, n
}

// relpFramer reads the frames of RELP, the Reliable Event Logging Protocol:
//
//	TXNR SP COMMAND SP DATALEN [SP DATA] LF
type relpFramer struct {
	current   piece // without data; valid if inFrame
	inFrame   bool  // a part of the current frame has been returned
	remaining int
}

const commandBytesMax = 32

var errTrailer = errors.New("a RELP frame does not end with a line feed")

func (f *relpFramer) next(buf []byte, s supply) (piece, int, error) {
	p, start, length := f.current, 0, f.remaining
	if p.first = !f.inFrame; p.first {
		var err error
		if p.txn, p.command, length, start, err = relpHeader(buf); start == 0 {
			return piece{}, 0, err
		}
	}
	data := buf[start:]
	switch {
	case len(data) > length && data[length] != '\n':
		return piece{}, 0, errTrailer
	case len(data) > length:
		p.data, p.last, f.inFrame = data[:length], true, false
		return p, start + length + 1, nil
	case s != full: // the sender repeats a frame that a broken connection has cut short
		return piece{}, 0, nil
	}
	n := logline.Cut(data, len(data)-1)
	f.current, f.inFrame, f.remaining = p, true, length-n
	p.data = data[:n]
	return p, start + n, nil
}

// relpHeader parses a frame up to its data. The size is 0 if the header is incomplete or invalid.
func relpHeader(buf []byte) (txn int, command string, length, size int, err error) {
	invalid := func(at int) (int, string, int, int, error) {
		if at == len(buf) {
			return 0, "", 0, 0, nil
		}
		return 0, "", 0, 0, fmt.Errorf("the header of a RELP frame is invalid at byte %d", at)
	}
	txn, i := number(buf)
	if i == 0 || i == len(buf) || buf[i] != ' ' {
		return invalid(i)
	}
	start := i + 1
	for i = start; i < min(len(buf), start+commandBytesMax) && buf[i]|0x20 >= 'a' && buf[i]|0x20 <= 'z'; {
		i++
	}
	if i == start || i == len(buf) || buf[i] != ' ' {
		return invalid(i)
	}
	if command = "syslog"; string(buf[start:i]) != command {
		command = string(buf[start:i])
	}
	length, digits := number(buf[i+1:])
	switch i += 1 + digits; {
	case digits > 0 && i < len(buf) && buf[i] == ' ':
		return txn, command, length, i + 1, nil
	case digits > 0 && i < len(buf) && length == 0:
		return txn, command, 0, i, nil
	}
	return invalid(i)
}

// opensRELP reports whether a connection's first bytes are RELP's open command, and whether there
// are enough of them to tell.
func opensRELP(buf []byte) (relp, known bool) {
	const open = " open "
	_, digits := number(buf)
	rest := buf[digits:min(len(buf), digits+len(open))]
	if len(buf) > 0 && digits == 0 || string(rest) != open[:len(rest)] {
		return false, true
	}
	return len(rest) == len(open), len(rest) == len(open)
}
