package backup

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/settings"
	"cairn/engine/storage/seglog"
)

func TestCrowdedDisk(t *testing.T) {
	if logShare != seglog.BudgetFraction {
		t.Errorf("logShare is %v, want %v", logShare, seglog.BudgetFraction)
	}
	for name, c := range map[string]struct {
		total, free, logs int64
		want              bool
	}{
		"logs within their share":   {1000, 200, 800, false},
		"logs above their share":    {1000, 190, 810, true},
		"other files, room is left": {1000, 100, 10, false},
		"other files fill the disk": {1000, 20, 10, true},
		"unknown size":              {-1, -1, 10, false},
	} {
		half := kmsg.DescribeLogDirsResponseDirTopic{Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: c.logs / 2}}}
		dir := kmsg.DescribeLogDirsResponseDir{TotalBytes: c.total, UsableBytes: c.free, Topics: []kmsg.DescribeLogDirsResponseDirTopic{half, half}}
		if got := crowded(dir); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestRecordsAreNotSilentlyLostOnACrowdedDisk(t *testing.T) {
	for keep, want := range map[bool]struct{ note, full string }{
		false: {"topic events: a node's disk is nearly full", ""},
		true:  {"topic events: cairn.full=refuse is now set", "refuse"},
	} {
		p := plan{keepExpired: keep, topics: []fittedTopic{
			{name: "events", settings: values{}},
			{name: "prices", settings: values{"cleanup.policy": "compact"}},
			{name: "ledger", settings: values{"cairn.full": "refuse"}},
		}}
		notes := p.adaptToCrowdedDisk(settings.NewBroker(settings.NewStatic(nil, nil), nil, nil))
		if len(notes) != 1 || !strings.HasPrefix(notes[0], want.note) || p.topics[0].settings["cairn.full"] != want.full || len(p.topics[1].settings) != 1 {
			t.Errorf("keepExpired=%v: notes %q, topics %+v", keep, notes, p.topics)
		}
	}
}
