package subjects

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"cairn/engine/format/schemafmt"
	"cairn/engine/services/schemas/canonical"
)

// counting says whether the entry message of a Protobuf map takes a message index. Clients disagree
// on that, and a record does not show it. Readers follow the text of a schema that counts the
// entries, so a client that skips them must not get its ID.
type counting int

const (
	unknownCounting counting = iota // any client can send map<>; readers refuse a record that fits two messages
	withEntries
	withoutEntries
)

var entryOption = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\bmap_entry\s*=\s*true\b`) })

// countingOf returns the counting of the client that sends a schema. Only Java sends entry
// messages, and it skips them if it asks for normalization.
func (c *Schema) countingOf(normalize bool) counting {
	switch {
	case c.Format != schemafmt.Protobuf:
		return unknownCounting
	case c.isDescriptor() || c.HasIndexedMaps():
		return withEntries
	case !entryOption().MatchString(c.Text):
		return unknownCounting
	case normalize:
		return withoutEntries
	}
	return withEntries
}

func (c *Schema) isDescriptor() bool { return !strings.ContainsAny(c.Text, ";{") }

// HasIndexedMaps reports whether map<> takes a message index. Java sees that only in
// TextWithEntries.
func (c *Schema) HasIndexedMaps() bool {
	return c.Format == schemafmt.Protobuf && strings.Contains(c.Text, strings.TrimSpace(schemafmt.IndexedMapsComment))
}

// miscounts reports whether readers of a stored schema would mistake the candidate's nested
// messages for each other. Normalization causes that, because it also ignores the position of a
// map.
func (c *candidate) miscounts(s *State, stored *Schema) bool {
	if !c.normalize || stored.countingOf(false) != withEntries || c.parse(s) != nil {
		return false
	}
	parsed, err := s.Parse(stored)
	if err != nil || canonical.MessagesAfterMap(parsed.Protobuf()) < 2 {
		return false
	}
	return c.counting == withoutEntries ||
		!slices.Equal(canonical.MessageIndexes(c.parsed.Protobuf()), canonical.MessageIndexes(parsed.Protobuf()))
}

func errMiscounts(v *Version) error {
	return SchemaNotFound.Errorf("Schema not found: version %d has it, but with other message indexes than normalize.schemas gives; "+
		"turn that setting off, or register the schema with normalize=true", v.Number)
}

// twin returns the GUID of the same schema with the other counting.
func (g GUID) twin() GUID {
	g[len(g)-1] ^= 1
	return g
}

func (g GUID) sameContent(other GUID) bool { return g == other || g == other.twin() }

// TextWithEntries returns a Protobuf schema with the entry messages of its maps.
func (s *State) TextWithEntries(c *Schema) (string, error) {
	parsed, err := s.Parse(c)
	if err != nil {
		return "", err
	}
	return canonical.ProtobufWithEntries(parsed.Protobuf()), nil
}
