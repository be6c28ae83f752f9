package subjects

import (
	"crypto/sha256"
	"slices"

	"cairn/engine/api"
	"cairn/engine/format/schemafmt"
	"cairn/engine/services/schemas/canonical"
)

// equivalence is a digest that all spellings of a schema share. A Java client sends a schema as its
// library prints it, which is rarely the text that was registered. Unlike a GUID, an equivalence is
// never stored, and does not cover the references.
type equivalence [sha256.Size]byte

// normalizes reports whether a request or its subject asks for normalization.
func (s *State) normalizes(subject string, q *api.NewSchema) bool {
	configured := s.Config(subject).Normalize
	return q.Normalize || configured != nil && *configured
}

// resembles reports whether a parsed candidate is another spelling of a stored schema. An Avro
// schema without references may include the definitions that the stored one refers to, as Java's
// generated classes do.
func (c *candidate) resembles(s *State, stored *Schema) bool {
	inlined := c.Format == schemafmt.Avro && len(c.References) == 0
	sameReferences := includes(c.References, stored.References) && includes(stored.References, c.References)
	if stored.Format != c.Format || !(inlined || sameReferences) {
		return false
	}
	if c.equivalence == nil {
		c.equivalence = s.computeEquivalence(c.Schema, c.parsed, c.normalize)
	}
	cache := &stored.equivalence
	if c.normalize {
		cache = &stored.normalized
	}
	if cache.Load() == nil {
		cache.Store(s.computeEquivalence(stored, nil, c.normalize))
	}
	known := cache.Load()
	return known != nil && c.equivalence != nil && *known == *c.equivalence
}

func includes(all, some []api.SchemaReference) bool {
	return !slices.ContainsFunc(some, func(r api.SchemaReference) bool { return !slices.Contains(all, r) })
}

// computeEquivalence returns nil for an invalid schema. The parsed schema may be nil.
func (s *State) computeEquivalence(c *Schema, parsed *schemafmt.Schema, normalize bool) *equivalence {
	var text string
	switch c.Format {
	case schemafmt.JSON:
		text = canonical.EquivalentJSON(c.Text)
	case schemafmt.Protobuf:
		if parsed == nil {
			parsed, _ = s.Parse(c)
		}
		if parsed == nil {
			return nil
		}
		text = canonical.EquivalentProtobuf(parsed.Protobuf(), normalize)
	default:
		source, err := s.Source(c)
		if err != nil {
			return nil
		}
		var imports []string
		for _, imported := range source.Imports {
			imports = append(imports, imported.Text)
		}
		text = canonical.EquivalentAvro(c.Text, imports, normalize)
	}
	return new(equivalence(sha256.Sum256([]byte(text))))
}
