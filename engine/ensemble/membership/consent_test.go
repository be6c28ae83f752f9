package membership

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

// withServerDown returns a leader whose server 2 is offline.
func withServerDown(t *testing.T) *node {
	t.Helper()
	n := lead(t)
	n.facts.ReadySince, n.facts.Now = time.Second, time.Minute
	n.progress[1].Active = false
	return n
}

func (n *node) ask(q Request) (a Response, proposes bool) {
	n.t.Helper()
	b, act := n.HandleRequest(&q, Tree{Serving: true})
	if err := json.Unmarshal(b, &a); err != nil {
		n.t.Fatal(err)
	}
	return a, act.Propose != nil
}

func TestUnlistedServerIsRefusedWithTheRemedy(t *testing.T) {
	for admit, remedy := range map[bool]string{true: "secret-file", false: "reconfig"} {
		n := lead(t)
		n.cfg.Admit = admit
		a, _ := n.ask(Request{Server: 4, Disk: "x", Line: config(4).Servers[0].Text()})
		if !strings.Contains(a.Refusal, remedy) || n.changes.refused[4] != a.Refusal || n.admitApplicant(0).Propose != nil {
			t.Errorf("admit %v: responds %+v, and logs %q", admit, a, n.changes.refused[4])
		}
		applicant := start(t)
		applicant.Poll()
		applicant.receives(2, a)
		if !strings.Contains(applicant.Waits(), remedy) {
			t.Errorf("admit %v: the applicant says %q", admit, applicant.Waits())
		}
	}
}

func TestRequestCannotClaimToBeAuthenticated(t *testing.T) {
	var q Request
	if err := json.Unmarshal([]byte(`{"From": {"Authenticated": true}, "-": {"Authenticated": true}}`), &q); err != nil || q.From.Authenticated {
		t.Errorf("%+v, %v", q, err)
	}
}

func TestEmptyDiskMustBeAtTheListedAddress(t *testing.T) {
	for name, c := range map[string]struct {
		found             string
		err               error
		age               time.Duration
		admitted, refused bool
	}{
		"it is there":         {found: "x", admitted: true},
		"it was there":        {found: "x", age: applicantTimeout + 1},
		"another disk":        {found: "y", refused: true},
		"nothing responds":    {err: errors.New("connection refused"), refused: true},
		"an outdated failure": {found: "y", age: applicantTimeout + 1},
	} {
		n, q := withServerDown(t), Request{Server: 2, Disk: "x"}
		for range 2 {
			if a, proposes := n.ask(q); proposes || a.Refusal != "" || len(n.requested) != 1 {
				t.Fatalf("%s: before the check: %+v, proposes %v, has asked %v", name, a, proposes, n.requested)
			}
		}
		n.HandleResponse(2, ForAddress, encode(Response{State: StateWait, Disk: c.found}), c.err)
		n.facts.Now += c.age
		if a, proposes := n.ask(q); proposes != c.admitted || strings.Contains(a.Refusal, "b2:2888") != c.refused {
			t.Errorf("%s: %+v, proposes %v", name, a, proposes)
		}
	}
}

func TestInquiryChangesNothing(t *testing.T) {
	for server, listed := range map[uint64]bool{2: true, 4: false} {
		var q Request
		if err := json.Unmarshal(Inquiry(server), &q); err != nil {
			t.Fatal(err)
		}
		n, empty := withServerDown(t), start(t)
		b, act := n.HandleRequest(&q, Tree{Serving: true})
		_, got := ParseInquiry(b).Server(int64(server))
		if got != listed || (n.changes.refused[server] == "") != listed || act.Propose != nil || len(n.applicants)+len(n.requested) > 0 {
			t.Errorf("server %d: %s, %+v", server, b, act)
		}
		if b, _ = empty.HandleRequest(&q, Tree{}); len(ParseInquiry(b).Servers)+len(empty.disk.EmptyPeers) > 0 {
			t.Errorf("server %d: an empty node responds %s", server, b)
		}
	}
}

func TestListedServerWithoutARaftIDJoinsAtItsListedAddress(t *testing.T) {
	n := lead(t)
	n.cfg.Admit, n.roster.Members = true, n.roster.Members[:1]
	q := Request{Server: 2, Disk: "x", Line: config(9).Servers[0].Text()}
	n.ask(q)
	if n.admitApplicant(0).Propose != nil {
		t.Fatal("admitted before the check")
	}
	n.HandleResponse(2, ForAddress, encode(Response{Disk: "x"}), nil)
	n.ask(q)
	n.apply(n.admitApplicant(0))
	if s, _ := n.servers.Server(2); s.Host != "b2" {
		t.Errorf("admitted as %+v", s)
	}
}

func TestCallerWithoutAKeyCannotSpeakForAMember(t *testing.T) {
	for server, listed := range map[uint64]bool{2: true, 4: false} {
		n := withServerDown(t)
		q := Request{
			Server: server, Disk: "new", Cluster: true, Split: true, Entries: &EntriesRequest{}, Log: &LogState{},
			From: Caller{Server: server, Inquiry: true},
		}
		n.Restrict(&q)
		if q.Cluster || q.Split || q.Entries != nil || q.Log != nil {
			t.Errorf("server %d may ask %+v", server, q)
		}
		_, proposes := n.ask(q)
		if _, waits := n.applicants[server]; proposes || waits == listed || len(n.requested) > 0 {
			t.Errorf("server %d: proposes %v, waits to be added %v", server, proposes, waits)
		}
	}
}
