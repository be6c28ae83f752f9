package wire

//go:generate go run schemagen.go

// Schema is the layout of one API's requests at every version.
type Schema struct {
	Key int16
	// MaxVersion is the newest version that the schema and kmsg support.
	MaxVersion int16
	// FirstFlexible is the first version with compact lengths and tags (KIP-482); 127 for none.
	FirstFlexible int16

	body record
}

// Flexible reports whether requests of that version have tagged fields, in both header and body.
func (s *Schema) Flexible(version int16) bool { return version >= s.FirstFlexible }

// SchemaOf returns the layout of an API's requests, nil for a key that no client sends.
func SchemaOf(key int16) *Schema {
	if key < 0 || int(key) >= len(schemas) {
		return nil
	}
	return schemas[key]
}

// kind is the shape of a field on the wire.
type kind uint8

const (
	kindFixed          kind = iota // a fixed number of bytes, given by field.size
	kindString                     // int16 or compact length
	kindBytes                      // int32 or compact length
	kindArray                      // int32 or compact count of elements
	kindRecord                     // fields, then tags
	kindNullableRecord             // an int8 that is -1 for null, then fields, then tags
)

// record is the layout of a struct in a request: its fields, followed by tagged fields in flexible
// versions.
type record struct {
	fields []field
	tags   []tag
}

// tag is a tagged field that kmsg decodes. kmsg skips all other tags.
type tag struct {
	key   uint32
	field field
}

// field describes one field of a request, and the range of versions in which it is present.
type field struct {
	kind     kind
	min, max int8
	// nullableFrom is the first version in which a string may be null.
	nullableFrom int8
	// size depends on the kind. For kindFixed it is the encoded size. For kindArray it is the size
	// of one decoded element. For kindNullableRecord and for strings that kmsg holds by pointer, it
	// is the size of the allocation.
	size    uint16
	element *field  // kindArray
	record  *record // kindRecord, kindNullableRecord
}
