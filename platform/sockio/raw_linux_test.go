package sockio

import (
	"bytes"
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"cairn/platform/vfs"
)

// watchedFile calls onRead before each read. It has no descriptor, so a Writer copies it.
type watchedFile struct {
	vfs.File
	onRead func()
}

func (f watchedFile) ReadAt(p []byte, position int64) (int, error) {
	f.onRead()
	return f.File.ReadAt(p, position)
}

func isCorked(t *testing.T, c net.Conn) bool {
	t.Helper()
	value, err := 0, errors.New("the connection is closed")
	control(c, func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK) })
	if err != nil {
		t.Fatal(err)
	}
	return value != 0
}

func TestSocketIsCorkedFromASendfileToTheEndOfTheSend(t *testing.T) {
	file, header := osFile(t, pattern(SendfileMin)), Part{Bytes: []byte("a header")}
	server, client := tcpPair(t)
	w := NewWriter(server, Config{})
	for _, length := range []int64{SendfileMin, SendfileMin - 1, SendfileMin} {
		corked := false
		trailer := watchedFile{file, func() { corked = isCorked(t, server) }}
		parts := []Part{header, {File: file, Length: length}, {File: trailer, Length: 3}}
		want := expected(t, parts)
		got := receive(client, len(want))
		if _, err := w.Send(parts); err != nil {
			t.Fatal(err)
		}
		if after := isCorked(t, server); after || corked != (length >= SendfileMin) {
			t.Errorf("range of %d bytes: corked during the Send: %v, after it: %v", length, corked, after)
		}
		if !bytes.Equal(<-got, want) {
			t.Errorf("range of %d bytes: other bytes arrived", length)
		}
	}
	receive(client, len(header.Bytes)+SendfileMin)
	_, err := w.Send([]Part{header, {File: file, Length: SendfileMin + 1}})
	if after := isCorked(t, server); after || !errors.Is(err, ErrTruncated) {
		t.Errorf("a truncated file: corked after the Send: %v; error: %v", after, err)
	}
}
