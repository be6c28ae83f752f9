package membership

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
)

// restart continues with the node's directory in a new process.
func (n *node) restart() {
	n.t.Helper()
	disk, err := ReadDisk(n.disk.in)
	if err == nil {
		_, err = disk.Recall(n.cfg.Server, true)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.Members = New(n.cfg, n.deps, &n.facts, disk)
}

// beginsWithoutThird reports whether the node bootstraps while server 2 is empty and 3 is silent.
func (n *node) beginsWithoutThird() bool {
	n.Poll()
	n.HandleResponse(3, ForState, nil, io.EOF)
	n.receives(2, Response{State: StateEmpty})
	n.facts.Now += 100 * bootstrapWait
	n.Poll()
	return !n.Limbo()
}

func TestEvidenceOfAnEnsembleOutlastsSilence(t *testing.T) {
	belonged := func(rejoin string) func(*node) {
		return func(n *node) {
			n.disk.Begun, n.disk.Ensemble, n.disk.Rejoin = true, "e", rejoin
			if err := n.disk.Write(); err != nil {
				t.Fatal(err)
			}
			n.restart()
		}
	}
	asked := func(q Request) func(*node) { return func(n *node) { n.HandleRequest(&q, Tree{}) } }
	for name, c := range map[string]struct {
		event    func(*node)
		evidence bool
	}{
		"a member responds":         {func(n *node) { n.receives(3, Response{State: StateWait}) }, true},
		"a member requires TLS":     {func(n *node) { n.HandleResponse(3, ForState, nil, ErrTLSRequired) }, true},
		"a member asks":             {asked(Request{Server: 3, Raft: 3, Ensemble: "e"}), true},
		"an empty server knows":     {func(n *node) { n.receives(2, Response{State: StateWait, Existing: true}) }, true},
		"its own log is lost":       {belonged(""), true},
		"its own log was set aside": {belonged("removed"), true},
		"the third never starts":    {func(*node) {}, false},
		"the third was empty":       {func(n *node) { n.receives(3, Response{State: StateEmpty}) }, false},
		"the third inquires":        {asked(inquiry(3)), false},
		"an unlisted server asks":   {asked(Request{Server: 9, Raft: 9, Ensemble: "e"}), false},
	} {
		for _, restarts := range []bool{false, true} {
			n := start(t)
			n.Poll()
			c.event(n)
			if restarts {
				n.restart()
			}
			if n.beginsWithoutThird() == c.evidence {
				t.Errorf("%s, restart %t: bootstraps: %t", name, restarts, c.evidence)
			}
			if strings.Contains(n.Waits(), "gone for good") != c.evidence {
				t.Errorf("%s, restart %t: it says %q", name, restarts, n.Waits())
			}
		}
	}
}

func TestEvidenceIsSharedUntilAllServersAreEmpty(t *testing.T) {
	n := start(t)
	n.Poll()
	n.receives(3, Response{State: StateWait})
	b, _ := n.HandleRequest(&Request{Server: 2, Disk: "x"}, Tree{})
	var a Response
	if err := json.Unmarshal(b, &a); err != nil || a.State != StateWait || !a.Existing {
		t.Fatalf("it responds %s: %v", b, err)
	}
	n.receives(2, a)
	if n.receives(3, a).Begin == nil || n.disk.Existing {
		t.Errorf("all servers are empty, and its disk is %+v", n.disk)
	}
}

// A server that has only just started has not had the time to find evidence.
func TestBootstrapWaitStartsWithTheMajority(t *testing.T) {
	n := start(t)
	n.Poll()
	n.facts.Now += 100 * bootstrapWait
	if n.receives(2, Response{State: StateEmpty}).Begin != nil {
		t.Fatal("it bootstraps at once")
	}
	n.facts.Now += bootstrapWait
	if n.receives(2, Response{State: StateEmpty}).Begin == nil {
		t.Error("it does not bootstrap")
	}
}

func TestNodeAppliesOnceAMemberHasResponded(t *testing.T) {
	n := start(t)
	n.Poll()
	n.receives(2, Response{State: StateWait, Existing: true})
	n.HandleResponse(3, ForState, nil, ErrTLSRequired)
	if n.Applying() {
		t.Error("no member has responded")
	}
	n.receives(3, Response{State: StateUnknownServer, Refusal: "add it"})
	n.HandleResponse(3, ForState, nil, ErrTLSRequired)
	if !n.Applying() || !strings.HasSuffix(n.Waits(), "add it") {
		t.Errorf("applying %t: %s", n.Applying(), n.Waits())
	}
}
