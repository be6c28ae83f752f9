package server

import (
	"errors"
	"os"
	"testing"

	"cairn/platform/unixsocket"
)

func TestSocketQueuesConnectionsBetweenBootstrapAndNode(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := localSocket{path: unixsocket.Paths(t.TempDir())[0]}
	bootstrap, err := s.share()
	must(err)
	must(bootstrap.Close())
	client, err := unixsocket.Dial(t.Context(), s.path)
	must(err)
	node, err := s.take()
	must(err)
	accepted, err := node.Accept()
	must(err)
	must(errors.Join(accepted.Close(), client.Close(), node.Close(), s.close()))
	if _, err := os.Stat(s.path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket remains: %v", err)
	}
}
