package archive

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"cairn/engine/kafka/catalog"
)

// topicName matches the topic names that Kafka allows, and also "." and "..".
var topicName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`) })

// readManifest reads and validates the frames of the manifest. It returns with the first frame of
// the znodes as the current frame.
func readManifest(f *frameReader) (*Manifest, error) {
	m := new(Manifest)
	if err := f.next(); err != nil {
		return nil, err
	}
	if f.kind != kindHeader {
		return nil, f.damaged("the header is missing")
	}
	if err := f.decode(&m.Header); err != nil {
		return nil, err
	}
	for {
		err := f.next()
		switch {
		case err != nil:
		case f.kind == kindTree:
			if problem := m.validate(); problem != "" {
				return nil, f.damaged("%s", problem)
			}
			return m, nil
		case f.position > f.bytesMax:
			err = fmt.Errorf("%w: its topics, committed offsets, users and ACLs take more than %d bytes", ErrTooLarge, f.bytesMax)
		default:
			err = f.decodeItem(m)
		}
		if err != nil {
			return nil, err
		}
	}
}

// decodeItem adds the current frame to one of the manifest's lists.
func (f *frameReader) decodeItem(m *Manifest) error {
	switch f.kind {
	case kindTopic:
		return decodeNext(f, &m.Topics)
	case kindOffsets:
		return decodeNext(f, &m.Offsets)
	case kindShares:
		return decodeNext(f, &m.Shares)
	case kindState:
		return decodeNext(f, &m.State)
	}
	return f.damaged("unexpected frame of type %q in the manifest", byte(f.kind))
}

// decode decodes the current frame's JSON payload.
func (f *frameReader) decode(into any) error {
	if err := json.Unmarshal(f.payload, into); err != nil {
		return f.damaged("invalid frame of type %c: %s", f.kind, printable(err.Error()))
	}
	return nil
}

// decodeNext decodes the current frame's JSON payload, and appends the value to a list.
func decodeNext[T any](f *frameReader, list *[]T) error {
	var v T
	err := f.decode(&v)
	*list = append(*list, v)
	return err
}

// validate describes the first invalid value in the manifest, or returns "".
func (m *Manifest) validate() string {
	if id := m.Header.ProducerID; id < 0 || id > ProducerIDMax {
		return fmt.Sprintf("invalid producer id %d", id)
	}
	names := map[string]bool{}
	for i := range m.Topics {
		t := &m.Topics[i]
		switch {
		case !topicName().MatchString(t.Name) || t.Name == "." || t.Name == ".." || catalog.IsInternal(t.Name):
			return fmt.Sprintf("invalid topic name %.300q", t.Name)
		case names[t.Name]:
			return fmt.Sprintf("topic %s appears twice", t.Name)
		case len(t.Partitions) == 0 || t.ReplicationFactor < 1 || t.ReplicationFactor > math.MaxInt16:
			return fmt.Sprintf("topic %s has partition count %d and replication factor %d", t.Name, len(t.Partitions), t.ReplicationFactor)
		}
		names[t.Name] = true
		for index, r := range t.Partitions {
			if r.Start < 0 || r.Start > r.End || r.End > OffsetMax {
				return fmt.Sprintf("partition %s-%d has the invalid offset range %d to %d", t.Name, index, r.Start, r.End)
			}
		}
	}
	for _, g := range slices.Concat(m.Offsets, m.Shares) {
		for _, o := range g.Offsets {
			if r := m.Range(o.Partition); r == nil || o.Offset < 0 || o.Offset > r.End || max(len(g.Group), len(o.Metadata)) > math.MaxInt16 {
				return fmt.Sprintf("group %.300q has an invalid committed offset (%d)", g.Group, o.Offset)
			}
		}
	}
	return ""
}

// printable makes text from a backup safe to show in a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, fmt.Sprintf("%.2000s", text))
}
