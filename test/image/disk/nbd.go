package disk

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"
)

// Numbers of the protocol (doc/proto.md of the NBD project).
const (
	magicServer   = 0x4e42444d41474943 // "NBDMAGIC"
	magicOption   = 0x49484156454f5054 // "IHAVEOPT"
	magicResponse = 0x0003e889045565a9
	magicRequest  = 0x25609513
	magicReply    = 0x67446698

	fixedNewstyle, noZeroes = 1 << 0, 1 << 1 // flags of the handshake

	optionName, optionAbort, optionInfo, optionGo = 1, 2, 6, 7

	responseDone, responseInfo, responseUnsupported = 1, 3, 1<<31 + 1

	hasFlags, takesFlush, takesFUA = 1 << 0, 1 << 2, 1 << 3 // flags of the disk

	commandRead, commandWrite, commandLeave, commandFlush = 0, 1, 2, 3

	flagFUA = 1 << 0

	errorInput, errorInvalid = 5, 22 // EIO, EINVAL
)

const (
	optionBytesMax  = 64 << 10
	requestBytesMax = 32 << 20 // what clients keep to that were told no limit
)

// errLeft says that the client has ended the handshake.
var errLeft = errors.New("the client left")

// Serve answers one machine after the other, until the listener is closed. A machine that connects
// switches the disk on.
func (d *Disk) Serve(l net.Listener) error {
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		d.mu.Lock()
		d.off = false
		d.mu.Unlock()
		err = d.serve(c)
		if errors.Is(err, errOff) { // the machine notices nothing, as it has no power either
			_, err = io.Copy(io.Discard, c)
		}
		_ = c.Close()
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) && !isGone(err) {
			return fmt.Errorf("serve a disk: %w", err)
		}
	}
}

// isGone tells whether the machine has ended amid an answer.
func isGone(err error) bool {
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

func (d *Disk) serve(c net.Conn) error {
	in := bufio.NewReaderSize(c, 1<<20)
	if err := d.greet(in, c); err != nil {
		if errors.Is(err, errLeft) {
			return nil
		}
		return err
	}
	for {
		var head struct {
			Magic       uint32
			Flags, Type uint16
			Cookie      uint64
			At          uint64
			Size        uint32
		}
		if err := binary.Read(in, binary.BigEndian, &head); err != nil {
			return err
		}
		if head.Magic != magicRequest || head.Size > requestBytesMax {
			return fmt.Errorf("a request with magic %#x for %d bytes", head.Magic, head.Size)
		}
		var body []byte
		if head.Type == commandRead || head.Type == commandWrite {
			body = make([]byte, head.Size)
		}
		if head.Type == commandWrite {
			if _, err := io.ReadFull(in, body); err != nil {
				return err
			}
		}
		d.wait()
		outside := head.At > uint64(d.size) || uint64(head.Size) > uint64(d.size)-head.At
		var code uint32
		var err error
		switch {
		case head.Type == commandLeave:
			return nil
		case head.Type == commandFlush:
			time.Sleep(flushTime)
			err = d.take(write{flush: true})
		case outside:
			code, body = errorInvalid, nil
		case head.Type == commandRead:
			_, err = d.ReadAt(body, int64(head.At))
		case head.Type == commandWrite:
			err = d.take(write{at: int64(head.At), data: body, forced: head.Flags&flagFUA != 0 || d.RestoreFUA && isJournalCommit(body)})
			body = nil
		default:
			code = errorInvalid
		}
		if errors.Is(err, errOff) {
			return err
		} else if err != nil {
			code, body = errorInput, nil
		}
		reply := binary.BigEndian.AppendUint32(make([]byte, 0, 16+len(body)), magicReply)
		reply = binary.BigEndian.AppendUint32(reply, code)
		reply = binary.BigEndian.AppendUint64(reply, head.Cookie)
		if _, err := c.Write(append(reply, body...)); err != nil {
			return err
		}
	}
}

// isJournalCommit reports whether a write is a commit block (type 2) or a superblock (type 4) of an
// ext4 journal (Documentation/filesystems/ext4/journal.rst).
func isJournalCommit(b []byte) bool {
	const magic = "\xc0\x3b\x39\x98\x00\x00\x00"
	return len(b) > len(magic) && len(b) <= pageSize && string(b[:len(magic)]) == magic && (b[len(magic)] == 2 || b[len(magic)] == 4)
}

// greet agrees with a client on the disk. There is one, whatever name the client gives.
func (d *Disk) greet(in io.Reader, out io.Writer) error {
	hello := binary.BigEndian.AppendUint64(nil, magicServer)
	hello = binary.BigEndian.AppendUint64(hello, magicOption)
	hello = binary.BigEndian.AppendUint16(hello, fixedNewstyle|noZeroes)
	if _, err := out.Write(hello); err != nil {
		return err
	}
	var flags uint32
	if err := binary.Read(in, binary.BigEndian, &flags); err != nil {
		return err
	}
	about := binary.BigEndian.AppendUint64(nil, uint64(d.size))
	about = binary.BigEndian.AppendUint16(about, hasFlags|takesFlush|takesFUA)
	for {
		var option struct {
			Magic        uint64
			Number, Size uint32
		}
		if err := binary.Read(in, binary.BigEndian, &option); err != nil {
			return err
		}
		if option.Magic != magicOption || option.Size > optionBytesMax {
			return fmt.Errorf("an option with magic %#x and %d bytes", option.Magic, option.Size)
		}
		if _, err := io.CopyN(io.Discard, in, int64(option.Size)); err != nil {
			return err
		}
		respond := func(kind uint32, data []byte) error {
			b := binary.BigEndian.AppendUint64(nil, magicResponse)
			b = binary.BigEndian.AppendUint32(b, option.Number)
			b = binary.BigEndian.AppendUint32(b, kind)
			b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
			_, err := out.Write(append(b, data...))
			return err
		}
		var err error
		switch option.Number {
		case optionName:
			if flags&noZeroes == 0 {
				about = append(about, make([]byte, 124)...)
			}
			_, err = out.Write(about)
			return err
		case optionAbort:
			return errors.Join(errLeft, respond(responseDone, nil))
		case optionInfo, optionGo:
			err = errors.Join(respond(responseInfo, append([]byte{0, 0}, about...)), respond(responseDone, nil))
			if option.Number == optionGo {
				return err
			}
		default:
			err = respond(responseUnsupported, nil)
		}
		if err != nil {
			return err
		}
	}
}
