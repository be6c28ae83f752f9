package sockio

import (
	"net"
	"testing"
	"time"
)

func TestAClientWaitsForSpaceInTheBacklog(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	connect := func(backlog int, timeout time.Duration) error {
		if err := SetBacklog(l, backlog); err != nil {
			t.Fatal(err)
		}
		for range 8 {
			c, err := net.DialTimeout("tcp", l.Addr().String(), timeout)
			if err != nil {
				return err
			}
			_ = c.Close() // it stays in the backlog
		}
		return nil
	}
	if connect(1, 100*time.Millisecond) == nil {
		t.Error("a backlog of 1 holds 8 connections")
	}
	if err := connect(BacklogDefault, time.Minute); err != nil {
		t.Errorf("with the default backlog: %v", err)
	}
}
