package subjects

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/format/schemafmt"
	"cairn/engine/services/schemas/canonical"
)

// GUID identifies a schema by its content.
type GUID [16]byte

// ParseGUID parses a GUID in the form of a UUID.
func ParseGUID(text string) (GUID, error) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != len(GUID{}) {
		return GUID{}, SchemaNotFound.Errorf("Schema %.60q not found: that is not a GUID", text)
	}
	return GUID(b), nil
}

func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// digest returns the GUID of the schema with the given text. It does not parse Protobuf, so that
// loading a topic is fast and does not depend on the order of its records.
func (c *Schema) digest(text string) GUID {
	switch c.Format {
	case schemafmt.Avro:
		text = canonical.Avro(text)
	case schemafmt.JSON:
		text = canonical.JSON(text)
	}
	var references []string
	for _, r := range c.References {
		references = append(references, string(encode([]any{r.Name, r.Subject, r.Version})))
	}
	slices.Sort(references)
	sum := sha256.Sum256(append(encode([]any{c.Format, references, c.Contract}), text...))
	sum[6], sum[8] = sum[6]&0x0f|0x80, sum[8]&0x3f|0x80 // a UUID of version 8 (RFC 9562)
	return GUID(sum[:len(GUID{})])
}

// identity has the digests by which schemas are compared. They differ only for Protobuf.
type identity struct {
	text   GUID // of the text from which the others were computed
	guid   GUID // what a new schema gets
	sorted GUID // ignores the order of fields, which other registries change
}

// computeIdentity needs the parsed schema only for Protobuf.
func (c *Schema) computeIdentity(parsed *schemafmt.Schema) *identity {
	text := c.digest(c.Text)
	if c.Format != schemafmt.Protobuf {
		return &identity{text, text, text}
	}
	return &identity{text, c.digest(canonical.Protobuf(parsed.Protobuf())), c.digest(canonical.EquivalentProtobuf(parsed.Protobuf(), true))}
}

// identityOf returns the identity of a stored schema without its contract, or nil if it is invalid.
func (s *State) identityOf(c *Schema) *identity {
	if known := c.identity.Load(); known != nil {
		return known
	}
	var parsed *schemafmt.Schema
	if c.Format == schemafmt.Protobuf {
		if parsed, _ = s.Parse(c); parsed == nil {
			return nil
		}
	}
	c.identity.Store((&Schema{Format: c.Format, Text: c.Text, References: c.References}).computeIdentity(parsed))
	return c.identity.Load()
}
