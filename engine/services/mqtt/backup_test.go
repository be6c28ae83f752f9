package mqtt

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/services/mqtt/server"
	"cairn/engine/services/mqtt/state"
	"cairn/engine/storage/backup/archive"
)

// pagesAt returns the pages of a backup at a time of the hub.
func pagesAt(messages []server.Message, now state.Time) []archive.Znode {
	var p pager
	for _, m := range messages {
		if m.Expires != 0 {
			m.Expiry = uint32((m.Expires - now + 999) / 1000)
		}
		p.add(m)
	}
	return p.finish()
}

func TestRetainedPagesAreStable(t *testing.T) {
	const hour, week = 3600_000, 7 * 24 * 3600_000
	random := rand.New(rand.NewPCG(1, 2))
	var messages []server.Message
	for i := range 5000 {
		m := server.Message{Topic: fmt.Sprintf("plant/tag%04d", i), Payload: make([]byte, 1+random.IntN(200))}
		if i%2 == 0 {
			m.Expires = week + state.Time(i)*1000
		}
		messages = append(messages, m)
	}
	before := pagesAt(messages, 0)
	changed := func(pages []archive.Znode) (n int) {
		for _, z := range pages {
			if !z.Volatile && !slices.ContainsFunc(before, func(b archive.Znode) bool { return b.Path == z.Path && bytes.Equal(b.Data, z.Data) }) {
				n++
			}
		}
		return n
	}
	later := pagesAt(messages, hour)
	if idle, deleted := changed(later), changed(pagesAt(messages[1:], hour)); len(before) < 100 || idle != 0 || deleted > 1 {
		t.Errorf("of %d pages, an hour changes %d, and a deleted message %d", len(before), idle, deleted)
	}
	restored := slices.Concat(slices.Collect(savedMessages(later))...)
	if !slices.EqualFunc(restored, messages, func(got, want server.Message) bool {
		return got.Topic == want.Topic && bytes.Equal(got.Payload, want.Payload) && state.Seconds(got.Expiry) == max(want.Expires-hour, 0)
	}) {
		t.Errorf("the restored messages differ; the first is %+v", restored[0])
	}
}
