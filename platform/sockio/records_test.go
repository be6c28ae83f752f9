package sockio

import (
	"net"
	"testing"
)

// countingWrites is a connection whose reads return at once.
type countingWrites struct {
	net.Conn
	writes int
}

func (c *countingWrites) Read(b []byte) (int, error) { return len(b), nil }

func (c *countingWrites) Write(b []byte) (int, error) {
	c.writes++
	return len(b), nil
}

func TestAReadBetweenTwoRecordsWritesNothing(t *testing.T) {
	below := &countingWrites{}
	r := NewRecords(below)
	r.hold()
	if _, err := r.Write([]byte("record")); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Read(make([]byte, 1)); err != nil || below.writes != 0 {
		t.Fatalf("%d writes, %v", below.writes, err)
	}
	if err := r.release(); err != nil || below.writes != 1 {
		t.Fatalf("%d writes, %v", below.writes, err)
	}
}
