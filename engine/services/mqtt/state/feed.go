package state

import (
	"slices"

	"cairn/engine/format/mqtttopic"
)

// Feed is a durable subscription of a service, which includes QoS 0. It is an offset rather than a
// queue, because feeds are few and usually match most messages. As a record, it replaces the feed
// with the same name, or deletes that feed if it has no filters.
type Feed struct {
	Name string `json:"Name"`
	// Filters must not be modified.
	Filters []string `json:"Filters"`
	// ID differs from that of an earlier feed with the same name, also in another log.
	ID int64 `json:"ID"`
	// The unread messages are among the Behind records from Offset on.
	Offset int64 `json:"Offset"`
	Behind int64 `json:"Behind"`
	// Lost counts the messages that were trimmed before the reader had committed them.
	Lost int64 `json:"Lost"`
}

// Feed returns a feed, or nil.
func (s *State) Feed(name string) *Feed {
	if i := slices.IndexFunc(s.Feeds, func(f *Feed) bool { return f.Name == name }); i >= 0 {
		return s.Feeds[i]
	}
	return nil
}

// Recorded reports whether any feed matches a message.
func (s *State) Recorded(m *Message) bool {
	return slices.ContainsFunc(s.Feeds, func(f *Feed) bool { return f.Matches(m) })
}

// Matches reports whether a message belongs to the feed.
func (f *Feed) Matches(m *Message) bool {
	return !m.Restored && slices.ContainsFunc(f.Filters, func(filter string) bool { return mqtttopic.Match(filter, m.Topic) })
}

// End returns the offset after the last unread message.
func (f *Feed) End() int64 { return f.Offset + f.Behind }

// Advanced returns the record that moves the feed forward to an offset, at most to its End.
func (f *Feed) Advanced(offset int64) *Feed {
	next := *f
	next.Offset = min(max(offset, f.Offset), f.End())
	next.Behind = f.End() - next.Offset
	return &next
}

func (f *Feed) add(offset int64) {
	if f.Behind == 0 {
		f.Offset = offset
	}
	f.Behind = offset + 1 - f.Offset
}

func (f *Feed) fields(c *codec) {
	c.kind(kindFeed)
	text(c, &f.Name)
	list(c, &f.Filters, text[string])
	number(c, &f.ID)
	number(c, &f.Offset)
	number(c, &f.Behind)
	number(c, &f.Lost)
}

func (f *Feed) apply(s *State, _ int64) {
	switch old := s.Feed(f.Name); {
	case len(f.Filters) == 0:
		s.Feeds = slices.DeleteFunc(s.Feeds, func(other *Feed) bool { return other == old })
	case old == nil:
		s.Feeds = append(s.Feeds, new(*f))
	default:
		*old = *f
	}
}
