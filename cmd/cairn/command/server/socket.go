package server

import (
	"errors"
	"net"
	"os"

	"cairn/platform/unixsocket"
)

// localSocket keeps the Unix socket open from the bootstrap phase until the node serves it. A command
// that connects in between waits in the listen queue, instead of concluding that no node runs.
//
// Opening replaces any other socket at the path, so the caller of share and take must hold the lock
// on the data directory.
type localSocket struct {
	path string
	kept net.Listener // nil except between share and take
}

// share returns a listener whose Close leaves the socket open.
func (s *localSocket) share() (_ net.Listener, err error) {
	if s.kept, err = s.take(); err != nil {
		return nil, err
	}
	l, ok := s.kept.(interface{ File() (*os.File, error) })
	if !ok {
		return s.take()
	}
	file, err := l.File()
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	defer func() { _ = file.Close() }() // the listener has a descriptor of its own
	shared, err := net.FileListener(file)
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return shared, nil
}

// take returns a listener whose Close removes the socket.
func (s *localSocket) take() (l net.Listener, _ error) {
	if l, s.kept = s.kept, nil; l != nil {
		return l, nil
	}
	return unixsocket.Listen(s.path)
}

// close removes a socket that no node has taken.
func (s *localSocket) close() error {
	l := s.kept
	if s.kept = nil; l == nil {
		return nil
	}
	return l.Close()
}
