package journal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"cairn/engine/base/limits"
)

// field is a field of an entry.
type field struct {
	name  string
	value []byte
}

// entry is an entry of the journal.
type entry struct {
	fields  []field // without the message
	message []byte
	// messageSize is the message's size in the journal. It exceeds len(message) after a truncation.
	messageSize int64
}

func (e *entry) get(name string) []byte {
	for _, f := range e.fields {
		if f.name == name {
			return f.value
		}
	}
	return nil
}

// fieldsMax is the number of an application's fields that are read of one entry. The journal's own
// fields, which begin with an underscore, have a limit of their own.
const fieldsMax = limits.LogFieldsMax

var errFormat = errors.New("the output of journalctl is not in the export format")

// readEntry reads one entry in the journal's export format. An empty line ends it. Each field is
// either of:
//
//	NAME = TEXT LF
//	NAME LF | size uint64, little-endian | BYTES LF
//
// Fields that exceed a limit are skipped. The error is io.EOF only between two entries.
func readEntry(r *bufio.Reader) (e entry, _ error) {
	var counts [2]int
	for started := false; ; started = true {
		line, err := r.ReadSlice('\n')
		switch {
		case err == io.EOF && !started && len(line) == 0:
			return e, io.EOF
		case err != nil && err != bufio.ErrBufferFull:
			return e, unexpected(err)
		case len(line) == 1:
			return e, nil
		}
		end := bytes.IndexAny(line, "=\n")
		if end <= 0 {
			return e, errFormat
		}
		name, bytesMax := string(line[:end]), limits.LogFieldBytes
		isMessage := name == "MESSAGE" && e.messageSize == 0
		if isMessage {
			bytesMax = limits.JournalMessageBytes
		}
		var value []byte
		var size int64
		if line[end] == '=' {
			value, size, err = readText(r, line[end+1:], err, bytesMax)
		} else {
			value, size, err = readBinary(r, bytesMax)
		}
		count := &counts[0]
		if name[0] == '_' {
			count = &counts[1]
		}
		switch {
		case err != nil:
			return e, unexpected(err)
		case isMessage:
			e.message, e.messageSize = value, size
		case size == int64(len(value)) && (*count < fieldsMax || headerOf(name) != "" && e.get(name) == nil):
			e.fields, *count = append(e.fields, field{name, value}), *count+1
		}
	}
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// readText continues a line from its first slice, which ReadSlice has returned with err.
func readText(r *bufio.Reader, slice []byte, err error, bytesMax int) (value []byte, size int64, _ error) {
	for ; ; slice, err = r.ReadSlice('\n') {
		slice = bytes.TrimSuffix(slice, []byte("\n"))
		value, size = append(value, slice[:min(len(slice), bytesMax-len(value))]...), size+int64(len(slice))
		if err != bufio.ErrBufferFull {
			return value, size, err
		}
	}
}

func readBinary(r *bufio.Reader, bytesMax int) (value []byte, size int64, err error) {
	var prefix [8]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, 0, err
	}
	stated := binary.LittleEndian.Uint64(prefix[:])
	if stated > math.MaxInt64 {
		return nil, 0, errFormat
	}
	size = int64(stated)
	value = make([]byte, min(size, int64(bytesMax)))
	if _, err := io.ReadFull(r, value); err != nil {
		return nil, 0, err
	}
	if _, err := io.CopyN(io.Discard, r, size-int64(len(value))); err != nil {
		return nil, 0, err
	}
	last, err := r.ReadByte()
	if err == nil && last != '\n' {
		err = errFormat
	}
	return value, size, err
}
