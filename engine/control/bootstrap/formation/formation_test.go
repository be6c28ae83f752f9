package formation

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/engine/ensemble/zkserver/zoocfg"
)

// Where a server listens follows its line, in the form that its own file has.
func TestMoved(t *testing.T) {
	for _, c := range []struct{ own, was, is, want string }{
		{"a:1", "a:1", "a:1", "a:1"},
		{":1", "a:1", "a:1", ":1"},
		{":1", "a:1", "a:2", ":2"},
		{"a:1", "a:1", "b:2", "b:2"},
		{"127.0.0.1:2181", "", "", "127.0.0.1:2181"},
		{"127.0.0.1:2181", "", ":2191", ":2191"},
		{"[::1]:1", "[::1]:1", "[::1]:2", "[::1]:2"},
		{"0.0.0.0:1", "a:1", "b:2", "0.0.0.0:2"},
		{"192.0.2.1:1", "a:1", "a:2", "192.0.2.1:2"},
		{"192.0.2.1:1", "192.0.2.1:1", "a:1", "192.0.2.1:1"},
		{"192.0.2.1:1", "192.0.2.1:1", "192.0.2.2:1", "192.0.2.2:1"},
		{"", "", "a:2", "a:2"},
	} {
		if got := Moved(c.own, c.was, c.is); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestEnsembleFromServerLines(t *testing.T) {
	text := "dataDir=/d\nclientPort=2181\ninitLimit=10\nsyncLimit=5\nserver.1=a:2888:3888\nserver.2=[::1]:2889:3889\nserver.3=c:2890:3890:observer\n"
	f, err := zoocfg.Load(zoocfg.Source{File: "zoo.cfg", ReadFile: func(name string) ([]byte, error) {
		if strings.HasSuffix(name, "myid") {
			return []byte("2\n"), nil
		}
		return []byte(text), nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	e := FromFile(f)
	got := fmt.Sprintf("%d %v %v %s %v", e.NodeID, e.Voters, e.Learners, e.Listen, e.Peers)
	if want := "2 [1 2] [3] [::1]:2889 map[1:[a:2888] 3:[c:2890]]"; got != want {
		t.Fatalf("%s, want %s", got, want)
	}
}

func TestJoinedAddresses(t *testing.T) {
	for n, voters := range map[int][]uint64{1: {1}, 2: {1}, 3: {1, 2, 3}, 4: {1, 2, 3}, 5: {1, 2, 3, 4, 5}, 6: {1, 2, 3, 4, 5}} {
		var addresses []string
		for i := range n {
			addresses = append(addresses, fmt.Sprintf("b%d.lan:9601", i))
		}
		e, err := Joined(addresses, n, ":9601")
		if err != nil || !slices.Equal(e.Voters, voters) || len(e.Voters)+len(e.Learners) != n || len(e.Peers) != n-1 {
			t.Errorf("%d nodes: %+v, %v", n, e, err)
		}
	}
	for _, bad := range [][]string{{"a"}, {":1"}, {"a:0"}, {"a:70000"}, {"a:1", "a:1"}} {
		if _, err := Joined(bad, 1, ":1"); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}

// A machine that is invited to and those that join it name each other as --join would.
func TestPlaces(t *testing.T) {
	first, err := First("a.lan:9601")
	if err != nil {
		t.Fatal(err)
	}
	one, err := first.Ensemble()
	if err != nil || one.NodeID != 1 || one.Listen != ":9601" || len(one.Peers) != 0 || !slices.Equal(one.Voters, []uint64{1}) {
		t.Fatalf("%+v, %v", one, err)
	}
	fourth, err := Next(one.Servers, 4, "[2001:db8::4]:65000", map[uint64]string{1: "k"})
	if err != nil {
		t.Fatal(err)
	}
	b, err := fourth.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	read, err := ParseMembership(b)
	if err != nil {
		t.Fatal(err)
	}
	e, err := read.Ensemble()
	got := fmt.Sprintf("%d %v %v %s %v %s %v", e.NodeID, e.Voters, e.Learners, e.Listen, e.Peers, read.Keys[1], read.DeleteData)
	if want := "4 [1] [4] :65000 map[1:[a.lan:9601]] k true"; err != nil || got != want {
		t.Errorf("%s, want %s: %v", got, want, err)
	}
	for _, bad := range []string{"", "{}", `{"node":2,"servers":"server.1=a:1:2"}`, `{"node":1,"servers":"?"}`} {
		p, err := ParseMembership([]byte(bad))
		if err == nil {
			_, err = p.Ensemble()
		}
		if err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}
