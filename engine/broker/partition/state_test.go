package partition

import (
	"errors"
	"testing"
)

func TestTruncationPointIsTheLastCommonOffset(t *testing.T) {
	const logEnd = 10
	for _, c := range []struct {
		leader, own EpochEnd
		want        int64
		err         error
	}{
		{EpochEnd{2, 5}, EpochEnd{2, 7}, 5, nil},
		{EpochEnd{2, 7}, EpochEnd{2, 5}, 5, nil},
		{EpochEnd{2, 5}, EpochEnd{1, 7}, 7, nil},
		{EpochEnd{2, 5}, EpochEnd{1, 0}, 0, nil},
		{EpochEnd{2, 5}, EpochEnd{-1, -1}, 5, nil},
		{EpochEnd{2, 11}, EpochEnd{-1, -1}, logEnd, nil},
		{EpochEnd{0, 0}, EpochEnd{0, 7}, 0, nil},
		{EpochEnd{-1, 5}, EpochEnd{}, logEnd, ErrNoCommonEpoch},
		{EpochEnd{2, -1}, EpochEnd{}, logEnd, ErrNoCommonEpoch},
	} {
		if got, err := TruncationPoint(c.leader, func(int32) EpochEnd { return c.own }, logEnd); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %d and %v", c, got, err)
		}
	}
}

func TestOnlyAValidReportAdvancesTheHighWatermark(t *testing.T) {
	for name, c := range map[string]struct {
		known, reporter Member
		epoch           int32
		offset, want    int64
	}{
		"at the log end":     {Member{2, 7}, Member{2, 7}, 1, 10, 10},
		"no progress":        {Member{2, 7}, Member{2, 7}, 1, 0, 0},
		"beyond the log end": {Member{2, 7}, Member{2, 7}, 1, 11, 0},
		"old leader epoch":   {Member{2, 7}, Member{2, 7}, 0, 10, 0},
		"old broker epoch":   {Member{2, 7}, Member{2, 6}, 1, 10, 0},
		"unregistered":       {Member{2, 0}, Member{2, 0}, 1, 10, 0},
	} {
		s := State{leader: true, epoch: 1, flushed: 10, end: 10}
		s.followers = followers{inSync: 2, min: 2, list: []follower{{Member: c.known, inSync: true}, {Member: Member{3, 7}}}}
		if moved, _ := s.SetDurableOffset(c.reporter, c.epoch, c.offset, 1); s.HighWatermark() != c.want || moved != (c.want > 0) {
			t.Errorf("%s: high watermark %d, moved %t", name, s.HighWatermark(), moved)
		}
	}
}

func TestSoleReplicaCommitsWithAnyMinimum(t *testing.T) {
	s := State{leader: true, end: 10, followers: followers{inSync: 1, min: 2}}
	if !s.FlushedTo(10) {
		t.Error("the high watermark has not moved")
	}
}

func TestTruncationForgetsWhatTheLeaderConfirmed(t *testing.T) {
	s := State{flushed: 10, end: 10}
	s.Fetched(20)
	if offset, ok := s.DurableOffset(); offset != 10 || !ok || s.HighWatermark() != 10 {
		t.Fatalf("after a fetch: %+v", s)
	}
	s.Truncated(5, 0)
	s.Copied(8, 1)
	s.FlushedTo(8)
	if _, ok := s.DurableOffset(); ok || s.HighWatermark() != 5 {
		t.Errorf("after a truncation: %+v", s)
	}
}
