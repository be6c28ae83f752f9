package sockio

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func directPair(t *testing.T) (near net.Conn, far *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	b, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return Direct(a), b.(*net.TCPConn)
}

// Writes of any size arrive intact, also when they exceed the socket's buffer.
func TestDirectTransfersAllBytes(t *testing.T) {
	near, far := directPair(t)
	if d, ok := near.(*direct); ok {
		if err := d.Conn.(*net.TCPConn).SetWriteBuffer(64 << 10); err != nil {
			t.Fatal(err)
		}
	}
	want := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		defer near.Close()
		sizes := rand.New(rand.NewPCG(1, 1))
		for rest := want; len(rest) > 0; {
			size := min(sizes.IntN(2*directMax), len(rest))
			if n, err := near.Write(rest[:size]); n != size || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, size, err)
				return
			}
			rest = rest[size:]
		}
	}()
	if got, err := io.ReadAll(Direct(far)); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("read %d bytes, want the %d that were written: %v", len(got), len(want), err)
	}
}

func TestDirectFailsLikePackageNet(t *testing.T) {
	for _, c := range []struct {
		name  string
		cause func(near net.Conn, far *net.TCPConn) error
		read  error
		write error
	}{
		{"deadline", func(near net.Conn, _ *net.TCPConn) error { return near.SetDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		{"closed", func(near net.Conn, _ *net.TCPConn) error { return near.Close() }, net.ErrClosed, net.ErrClosed},
		{"reset", func(_ net.Conn, far *net.TCPConn) error { return errors.Join(far.SetLinger(0), far.Close()) }, syscall.ECONNRESET, syscall.EPIPE},
	} {
		near, far := directPair(t)
		if err := c.cause(near, far); err != nil {
			t.Fatal(err)
		}
		var op *net.OpError
		if n, err := near.Read(make([]byte, 1)); n != 0 || !errors.Is(err, c.read) || !errors.As(err, &op) || op.Op != "read" {
			t.Errorf("%s: read %d bytes with error %v, want %v", c.name, n, err, c.read)
		}
		if n, err := near.Write([]byte{1}); n != 0 || !errors.Is(err, c.write) || !errors.As(err, &op) || op.Op != "write" {
			t.Errorf("%s: wrote %d bytes with error %v, want %v", c.name, n, err, c.write)
		}
	}
}
