package subjects

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api/schemafmt"
	"cairn/engine/internal/services/schemas/canonical"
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

// identityOf returns the GUID that a stored schema would get as a new one. That differs from its own
// if another registry has stored it.
func (s *State) identityOf(c *Schema) GUID {
	if known := c.identity.Load(); known != nil {
		return *known
	}
	text := c.Text
	if c.Format == schemafmt.Protobuf {
		parsed, err := s.Parse(c)
		if err != nil {
			return c.GUID
		}
		text = canonical.Protobuf(parsed.Protobuf())
	}
	guid := (&Schema{Format: c.Format, References: c.References}).digest(text)
	c.identity.Store(&guid)
	return guid
}
