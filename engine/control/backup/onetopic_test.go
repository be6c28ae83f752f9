package backup

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/storage/backup/archive"
)

func TestRestoreOfOneTopicReportsTheBackupsNotes(t *testing.T) {
	m := &archive.Manifest{
		Header: archive.Header{Time: time.Unix(1700000000, 0)},
		Topics: []archive.Topic{{Name: "a", ReplicationFactor: 1, Partitions: []archive.Range{{End: 5}}}},
	}
	notes := []string{"topic a was deleted during the backup"}
	var file bytes.Buffer
	w := archive.NewWriter(&file)
	r := &topicRestore{Service: &Service{}, name: "copy", plan: &plan{}}
	r.cfg.Limits.Memory = 64 << 20
	if err := errors.Join(w.Begin(m, strings.NewReader("")), w.End(notes), r.open(&file, "a")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := r.in.Next(); err != io.EOF || !slices.Equal(r.plan.notes, notes) {
		t.Errorf("got the notes %q, and the error %v", r.plan.notes, err)
	}
}

func TestRestoreOfOneTopicReportsItsGroupsOffsets(t *testing.T) {
	at := func(topic, partition int32, offset int64) []archive.Offset {
		return []archive.Offset{{Partition: archive.Partition{Topic: topic, Index: partition}, Offset: offset}}
	}
	m := &archive.Manifest{Offsets: []archive.GroupOffsets{
		{Group: []byte("billing"), Offsets: at(1, 0, 7)},
		{Group: []byte("other"), Offsets: at(0, 0, 8)},
		{Group: []byte("billing"), Offsets: at(1, 2, 9)},
	}}
	notes := groupNotes(m, 1, "orders")
	if len(notes) != 2 || !strings.Contains(notes[0], "of 1 group are not restored") || !strings.Contains(notes[0], "--topic orders") ||
		notes[1] != `group "billing" was at offset 7 in partition 0, 9 in partition 2` {
		t.Errorf("got the notes %q", notes)
	}
	if notes := groupNotes(m, 2, "unread"); notes != nil {
		t.Errorf("a topic without groups has the notes %q", notes)
	}
}
