package journal

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"cairn/engine/services/connect/task"
)

// bootPrefix and a boot's ID are the key of its mark in the task's state.
const bootPrefix = "boot/"

// cursor is the parsed form of an entry's cursor, as sd_journal_get_cursor writes it:
//
//	s=SERIES;i=NUMBER;b=BOOT;m=MONOTONIC;t=REALTIME;x=HASH
//
// The zero value stands for no entry.
type cursor struct {
	text, series, boot, hash    string
	number, monotonic, realtime uint64
}

func parseCursor(text string) cursor {
	c := cursor{text: text}
	for item := range strings.SplitSeq(text, ";") {
		name, value, _ := strings.Cut(item, "=")
		switch name {
		case "s":
			c.series = value
		case "b":
			c.boot = value
		case "x":
			c.hash = value
		case "i":
			c.number, _ = strconv.ParseUint(value, 16, 64)
		case "m":
			c.monotonic, _ = strconv.ParseUint(value, 16, 64)
		case "t":
			c.realtime, _ = strconv.ParseUint(value, 16, 64)
		}
	}
	return c
}

func (e *entry) cursor() cursor { return parseCursor(string(e.get("__CURSOR"))) }

func (c cursor) exists() bool { return c.text != "" }

// same reports whether two cursors name one entry. An entry gets another series and number when
// journald moves it from memory to the disk.
func (c cursor) same(o cursor) bool {
	return c.boot == o.boot && c.monotonic == o.monotonic && c.realtime == o.realtime && c.hash == o.hash && (c.series != o.series || c.number == o.number)
}

// compare orders entries as journalctl does. Only within one boot is that independent of the clock.
func (c cursor) compare(o cursor) int {
	switch {
	case c.series == o.series:
		return cmp.Compare(c.number, o.number)
	case c.boot == o.boot:
		return cmp.Compare(c.monotonic, o.monotonic)
	}
	return cmp.Compare(c.realtime, o.realtime)
}

// follows reports whether no entry lies between an earlier one and c.
func (c cursor) follows(o cursor) bool { return c.series == o.series && c.number == o.number+1 }

// mark is the position in one boot.
type mark struct {
	position
	// Missing means that the journal may lack the position's entry without a further report: the
	// loss has been reported, or the boot was read until its shutdown.
	Missing bool `json:"missing,omitempty"`
}

// marks has a mark for each boot that has been read, by the boot's ID.
type marks map[string]mark

func loadMarks(state task.State) (marks, error) {
	all := marks{}
	for _, key := range state.Keys() {
		if boot, ok := strings.CutPrefix(key, bootPrefix); ok {
			var m mark
			if err := json.Unmarshal(state.Get(key), &m); err != nil {
				return nil, fmt.Errorf("read the saved position %s: %w", key, err)
			}
			all[boot] = m
		}
	}
	return all, nil
}

// advance moves the mark of a position's boot, unless that mark is further.
func (all marks) advance(p position) {
	to := parseCursor(p.Cursor)
	m := all[to.boot]
	if at := parseCursor(m.Cursor); to.exists() && m.position != p && (!at.exists() || to.compare(at) >= 0) {
		all[to.boot] = mark{position: p}
	}
}

// unsaved holds the keys that the next commit saves.
type unsaved map[string][]byte

// set deletes the key for the zero mark.
func (u unsaved) set(boot string, m mark) {
	if u[bootPrefix+boot] = nil; m.Cursor != "" {
		u[bootPrefix+boot], _ = json.Marshal(m) // this type always encodes
	}
}

func (u *unsaved) take() map[string][]byte {
	put := *u
	*u = unsaved{}
	return put
}
