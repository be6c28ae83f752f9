package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// client asks for one thing after the other, as the protocol has it.
type client struct {
	t    *testing.T
	conn net.Conn
}

func connect(t *testing.T, socket string) *client {
	t.Helper()
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	c := &client{t, conn}
	c.expect("NBDMAGICIHAVEOPT\x00\x03")
	c.send(uint32(fixedNewstyle|noZeroes), uint64(magicOption), uint32(8), uint32(0)) // structured replies
	c.expect("\x00\x03\xe8\x89\x04\x55\x65\xa9\x00\x00\x00\x08\x80\x00\x00\x01\x00\x00\x00\x00")
	c.send(uint64(magicOption), uint32(optionGo), uint32(6), uint32(0), uint16(0)) // no name, no questions
	c.expect("\x00\x03\xe8\x89\x04\x55\x65\xa9\x00\x00\x00\x07\x00\x00\x00\x03\x00\x00\x00\x0c\x00\x00\x00\x00\x00\x00\x00\x00\x50\x00\x00\x0d")
	c.expect("\x00\x03\xe8\x89\x04\x55\x65\xa9\x00\x00\x00\x07\x00\x00\x00\x01\x00\x00\x00\x00")
	return c
}

func (c *client) send(fields ...any) {
	c.t.Helper()
	for _, f := range fields {
		if err := binary.Write(c.conn, binary.BigEndian, f); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *client) expect(want string) {
	c.t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c.conn, got); err != nil || string(got) != want {
		c.t.Fatalf("%q %v, want %q", got, err, want)
	}
}

// request gives a command, and expects an error code and data.
func (c *client) request(flags, command uint16, at uint64, size uint32, body []byte, code uint32, want []byte) {
	c.t.Helper()
	c.send(uint32(magicRequest), flags, command, uint64(7), at, size, body)
	head := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, magicReply), code)
	c.expect(string(binary.BigEndian.AppendUint64(head, 7)) + string(want))
}

func TestMachineUsesDiskUntilItsPowerIsCut(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "disk")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	d := New(bytes.NewReader(sector(9)), sectors*SectorSize)
	d.RestoreFUA = true
	commit := append([]byte("\xc0\x3b\x39\x98\x00\x00\x00\x02"), sector(4)[8:]...)
	served := make(chan error, 1)
	go func() { served <- d.Serve(l) }()

	c := connect(t, socket)
	c.request(0, commandRead, 0, SectorSize, nil, 0, sector(9))
	c.request(0, commandWrite, 0, SectorSize, sector(1), 0, nil)
	c.request(0, commandFlush, 0, 0, nil, 0, nil)
	c.request(0, commandWrite, 0, SectorSize, sector(2), 0, nil)
	c.request(flagFUA, commandWrite, SectorSize, SectorSize, sector(3), 0, nil)
	c.request(0, commandWrite, 2*SectorSize, SectorSize, commit, 0, nil)
	c.request(0, commandRead, 0, 2*SectorSize, nil, 0, append(sector(2), sector(3)...))
	c.request(0, commandRead, sectors*SectorSize, 1, nil, errorInvalid, nil)
	c.request(0, 9, 0, 0, nil, errorInvalid, nil)

	if err := d.Cut(nil); err != nil {
		t.Fatal(err)
	}
	c.send(uint32(magicRequest), uint16(0), uint16(commandFlush), uint64(7), uint64(0), uint32(0))
	_ = c.conn.SetReadDeadline(time.Now().Add(10 * flushTime))
	if _, err := c.conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a disk without power answers: %v", err)
	}
	_ = c.conn.Close()

	c = connect(t, socket)
	c.request(0, commandRead, 0, 2*SectorSize, nil, 0, append(sector(1), sector(3)...))
	c.request(0, commandRead, 2*SectorSize, SectorSize, nil, 0, commit)
	_ = c.conn.Close()
	_ = l.Close()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
