package history

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// accountMax is the maximum number of operations and events that a violation lists.
const accountMax = 24

// violation builds a Violation from a message and the operations and events involved.
func violation(rule string, items []any, format string, args ...any) Violation {
	slices.SortStableFunc(items, func(a, b any) int { return position(a) - position(b) })
	items = slices.Compact(items)
	lines := []string{fmt.Sprintf(format, args...)}
	for i, item := range items {
		if i == accountMax {
			lines = append(lines, fmt.Sprintf("… and %d more", len(items)-i))
			break
		}
		lines = append(lines, fmt.Sprint(item))
	}
	return Violation{Rule: rule, Text: strings.Join(lines, "\n  ")}
}

// position returns the position in the history at which an operation or event started.
func position(item any) int {
	switch i := item.(type) {
	case *Op:
		return i.invoked
	case *Event:
		return i.seq
	}
	return 0
}

// String formats the operation on one line: times, client, connection, node, request and result.
func (o *Op) String() string {
	end := "no response"
	if o.Known() {
		end = millis(o.Returned)
	}
	return fmt.Sprintf("%s–%s client %d session 0x%x conn %d node %d: %s %s", millis(o.Invoked), end, o.Client, uint64(o.Session), o.Conn,
		o.NodeID, o.requestText(), o.responseText())
}

func millis(d time.Duration) string { return fmt.Sprintf("%.3fs", d.Seconds()) }

func (o *Op) requestText() string {
	text := fmt.Sprintf("%v %s", o.Kind, o.Path)
	switch o.Kind {
	case Create, CreateSequential:
		text += fmt.Sprintf(" %q", o.Value)
	case Set:
		text += fmt.Sprintf(" %q v%d", o.Value, o.Version)
	case Delete, Release:
		text += fmt.Sprintf(" v%d", o.Version)
	case Multi:
		for _, p := range o.Parts {
			text += " " + p.String()
		}
	}
	if o.Watch != NoWatch {
		text += " with a watch"
	}
	return text
}

// String formats one operation of a multi, for the text of a violation.
func (p Part) String() string {
	if p.Check {
		return fmt.Sprintf("[check %s v%d]", p.Path, p.Version)
	}
	return fmt.Sprintf("[%v %s %q v%d]", p.Kind, p.Path, p.Value, p.Version)
}

func (o *Op) responseText() string {
	if !o.Known() {
		return "→ ?"
	}
	r := &o.Result
	text := fmt.Sprintf("→ zxid %d", r.Zxid)
	switch {
	case r.Code != OK:
		return fmt.Sprintf("%s, error %d", text, r.Code)
	case o.Kind == Read || o.Kind == SyncRead:
		text += fmt.Sprintf(", %q v%d", r.Value, r.Version)
	case o.Kind == Set:
		text += fmt.Sprintf(", v%d", r.Version)
	case o.Kind == Children:
		text += fmt.Sprintf(", %d children", len(r.Children))
	case r.Name != "":
		text += ", " + r.Name
	}
	for _, z := range []struct {
		name string
		zxid int64
	}{{"czxid", r.Czxid}, {"mzxid", r.Mzxid}, {"pzxid", r.Pzxid}} {
		if z.zxid != 0 {
			text += fmt.Sprintf(" %s %d", z.name, z.zxid)
		}
	}
	return text
}

// String formats the event on one line.
func (e *Event) String() string {
	text := fmt.Sprintf("%s client %d session 0x%x conn %d node %d: %v", millis(e.At), e.Client, uint64(e.Session), e.Conn, e.NodeID, e.Kind)
	if e.Kind == Fired {
		text += fmt.Sprintf(" of type %d for %s, zxid %d", e.Type, e.Path, e.Zxid)
	}
	if e.Kind == Connected {
		text += fmt.Sprintf(", timeout %v", e.Timeout)
	}
	return text
}
