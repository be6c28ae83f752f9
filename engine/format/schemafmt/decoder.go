package schemafmt

import (
	"errors"
	"fmt"
	"maps"
	"unicode/utf8"
)

const (
	// cacheBytesMax limits the parsed schemas of a Decoder. It keeps cachedMin in any case, so that
	// the schemas of a key and a value do not evict each other.
	cacheBytesMax = 2 << 20
	cachedMin     = 2
	// entryBytes is the cost of an entry without its schema.
	entryBytes = 512
)

// ErrUnknownSchema means that the registry does not have the schema that a record names.
var ErrUnknownSchema = errors.New("not found in the schema registry")

// Decode converts an envelope that was written with s to compact JSON:
//
//   - Fields keep their declared names and order. A union is its branch, and an enum its symbol.
//   - Integers and decimals are numbers with every digit. NaN and the infinities are strings.
//   - Dates and timestamps are RFC 3339 text, and bytes are base64.
//   - An absent Protobuf field is its default, or null if the field tracks presence.
//     An absent google.protobuf.Value is omitted, because null is one of its values.
//   - Protobuf fields that the schema lacks, and extensions, are in the member "@unknown" as base64.
//   - JSON is checked for its syntax only.
func (s *Schema) Decode(e Envelope) ([]byte, error) { return s.decode(e, nil, &rendering{}) }

// rendering has a Decoder's choices for its JSON, and their effect.
type rendering struct {
	large, bareNumbers bool
	omittedNames       bool // see Decoder.OmittedNames
}

// decode reads the Protobuf message indexes only if message is nil.
func (s *Schema) decode(e Envelope, message *messageLayout, how *rendering) (text []byte, err error) {
	defer contain(&err)
	limit := JSONBytesMax
	if how.large && s.format == Protobuf {
		limit = min(max(limit, largeJSONFactor*min(len(e.payload), JSONBytesMax)), largeJSONBytesMax)
	}
	switch {
	case len(e.payload) > JSONBytesMax:
		err = errLarge
	case s.format == Avro:
		text, err = decodeAvro(s.avro, e.payload, how)
	case message != nil:
		text, _, err = printProtobuf(message, e.payload, limit)
	case s.format == Protobuf:
		text, err = decodeProtobuf(s.layout(), e, limit)
	case !utf8.Valid(e.payload):
		err = errors.New("invalid JSON: the text is not UTF-8")
	default:
		text, err = appendCompact(nil, e.payload)
	}
	switch {
	case err == errLarge && limit > JSONBytesMax && len(e.payload) <= JSONBytesMax:
		return nil, fmt.Errorf("the record is larger than %d MiB as JSON", limit>>20)
	case err != nil:
		return nil, err
	case len(text) > limit:
		return nil, errLarge
	}
	return text, nil
}

// Decoder decodes keys and values, and caches their schemas. It is not safe for concurrent use.
type Decoder struct {
	lookup func(Ref) (Source, error)
	cache  map[Ref]cached
	bytes  int
	how    rendering
}

type cached struct {
	schema *Schema
	err    error
}

func (c cached) bytes() int {
	if c.schema == nil {
		return entryBytes
	}
	return entryBytes + c.schema.memoryBytes
}

// Decoded is a key or value as JSON, with its schema.
type Decoded struct {
	Ref
	Format Format
	JSON   []byte
}

// NewDecoder returns a decoder that gets schemas from lookup, which returns ErrUnknownSchema for
// one that does not exist. Failed lookups are cached until Retry.
func NewDecoder(lookup func(Ref) (Source, error)) *Decoder {
	return &Decoder{lookup: lookup, cache: map[Ref]cached{}}
}

// AllowLargeJSON lets a Protobuf record of up to JSONBytesMax become 32 times as much JSON, and at
// most 64 MiB. It is for a process of its own: a node must not spend that on a request.
func (d *Decoder) AllowLargeJSON() { d.how.large = true }

// SetBareNumbers says whether a number in an Avro union omits the name of its branch even if an
// encoder would then choose another branch. Filters, plots and tables need such numbers.
func (d *Decoder) SetBareNumbers(bare bool) { d.how.bareNumbers, d.how.omittedNames = bare, false }

// OmittedNames reports whether a number has lost such a name since the last call of SetBareNumbers.
func (d *Decoder) OmittedNames() bool { return d.how.omittedNames }

// Decode decodes a key or value, with the header that Open takes. The error is ErrNoSchema, or wraps
// the lookup's error, or describes the data. Ref and Format are set as far as they are known.
func (d *Decoder) Decode(data, header []byte) (Decoded, error) {
	envelope, err := Open(data, header)
	if err != nil {
		return Decoded{}, err
	}
	decoded, found := Decoded{Ref: envelope.Ref}, d.find(envelope.Ref)
	if err = found.err; err == nil {
		decoded.Format = found.schema.format
		decoded.JSON, err = found.schema.decode(envelope, nil, &d.how)
	}
	if err != nil {
		return decoded, fmt.Errorf("schema %s: %w", envelope.Ref, err)
	}
	return decoded, nil
}

// Retry makes the decoder repeat the lookups that have failed.
func (d *Decoder) Retry() {
	maps.DeleteFunc(d.cache, func(_ Ref, c cached) bool {
		if c.err != nil {
			d.bytes -= c.bytes()
		}
		return c.err != nil
	})
}

func (d *Decoder) find(ref Ref) cached {
	found, ok := d.cache[ref]
	if ok {
		return found
	}
	source, err := d.lookup(ref)
	switch {
	case err != nil:
		found.err = err
	case source.Format == JSON: // decoding does not need the schema
		found.schema = &Schema{format: JSON}
	default:
		found.schema, found.err = Parse(source)
	}
	d.bytes += found.bytes()
	for other, c := range d.cache {
		if d.bytes <= cacheBytesMax || len(d.cache) < cachedMin {
			break
		}
		d.bytes -= c.bytes()
		delete(d.cache, other)
	}
	d.cache[ref] = found
	return found
}
