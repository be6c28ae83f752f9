package membership

import (
	"testing"
	"time"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
)

func TestOnlyARecentAuthenticatedApplicantWithAValidAddressIsAdmitted(t *testing.T) {
	valid := config(4).Servers[0].Text()
	for _, c := range []struct {
		line             string
		authenticated    bool
		age              time.Duration
		admitted, logged bool
	}{
		{valid, true, applicantTimeout, true, false}, {valid, true, applicantTimeout + 1, false, false}, {valid, false, 0, false, true},
		{"", true, 0, false, false}, {"no port", true, 0, false, true},
	} {
		n := lead(t)
		n.statusOfApplicant(&Request{Server: 4, Line: c.line, From: Caller{Authenticated: c.authenticated}})
		n.facts.Now += c.age
		first, second := n.admitApplicant(0), n.admitApplicant(0)
		if (first.Propose != nil) != c.admitted || second.Propose != nil || (n.changes.refused[4] != "") != c.logged {
			t.Errorf("%+v: got %+v, and then %+v", c, first, second)
		}
	}
}

func TestEmptyDiskNeverGetsAUsedRaftID(t *testing.T) {
	added := quorum.RaftID(2, 7)
	for member, reused := range map[quorum.Member]bool{
		{Server: 2, Raft: 2}:                  false,
		{Server: 2, Raft: added, Disk: "old"}: false,
		{Server: 2, Raft: added}:              true,
	} {
		n, q := lead(t), &Request{Server: 2, Disk: "new"}
		n.roster.Members[1], n.roster.Given = member, 7
		if reused && n.replaceDisk(&Request{Server: 2}).Propose != nil {
			t.Error("a disk without a name claims the ID")
		}
		first, concurrent := n.replaceDisk(q), n.replaceDisk(q)
		n.apply(first)
		if got, _ := n.roster.Member(2); got.Disk != "new" || (got.Raft == member.Raft) != reused || concurrent.Propose != nil {
			t.Errorf("%+v becomes %+v", member, got)
		}
	}
}

func TestOnlyDroppingAFutureVoterNeedsNoQuorumCheck(t *testing.T) {
	for _, c := range []struct {
		after, outgoing []uint64
		want            bool
	}{{[]uint64{1, 2}, nil, true}, {[]uint64{1, 2}, []uint64{3}, false}, {[]uint64{1, 2, 3}, nil, false}, {[]uint64{1, 4}, nil, false}, {[]uint64{2, 3}, nil, false}} {
		r := Raft{Conf: raftlog.ConfState{Voters: []uint64{1}, VotersOutgoing: c.outgoing}}
		if r.keepsQuorum([]uint64{1, 2, 3}, c.after) != c.want {
			t.Errorf("want %+v", c)
		}
	}
}
