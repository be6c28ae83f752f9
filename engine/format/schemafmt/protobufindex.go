package schemafmt

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Message indexes are a path through nested messages. Confluent's clients disagree on whether the
// entry message of a map field takes an index:
//
//   - Python, Go and .NET count the messages of a descriptor, which has each entry at the position of
//     its field. So did cairn up to 4e93a59a.
//   - Java counts the messages of a text (ProtobufSchema.toMessageIndexes). The text of a generated
//     class declares the entries, and a text with map<> does not. With normalize.schemas, Java
//     never counts them.
//
// All of them may share one ID. Clients and registries that print a text also move the fields before
// the nested messages. So a message can have any index from its position without the entries to its
// position with them, and a path can have several readings.

// readingsMax limits the messages with which one record is decoded to find its reading.
const readingsMax = 8

// reading is a message that a path can mean. It is never a map entry.
type reading struct {
	message *messageLayout
	// registered means that both the schema's text and its descriptor give the message this path.
	registered bool
}

// readings returns what a path can mean in the layout of a file.
func (m *messageLayout) readings(path []int64) []reading {
	found := []reading{{m, true}}
	for _, index := range path {
		var next []reading
		for _, parent := range found {
			for lowest, nested := range parent.message.nested {
				if int64(lowest) > index {
					break
				}
				if index <= nested.highestIndex {
					next = append(next, reading{nested, parent.registered && index == nested.textIndex && index == nested.highestIndex})
				}
			}
		}
		found = next
	}
	return found
}

// readIndexes returns the path at the start of data, or nil if there is none, and the rest.
func readIndexes(data []byte) (path []int64, rest []byte) {
	count, length := binary.Varint(data)
	if length <= 0 || count < 0 || count > DepthMax {
		return nil, nil
	}
	if count > 0 { // a count of 0 also serves as the index of the first message
		data = data[length:]
	}
	for range max(count, 1) {
		index, length := binary.Varint(data)
		if length <= 0 || index < 0 {
			return nil, nil
		}
		path, data = append(path, index), data[length:]
	}
	return path, data
}

// decodeProtobuf decodes an envelope with the layout of a file, to at most limit bytes.
func decodeProtobuf(file *messageLayout, e Envelope, limit int) ([]byte, error) {
	var readings []reading
	path, payload := readIndexes(e.rest)
	if path != nil {
		readings = file.readings(path)
	}
	if e.InHeader {
		payload = e.payload
	} else if len(readings) == 0 && len(e.rest) > 0 && e.rest[0] >= 8 {
		// KafkaJS writes no indexes, so the data starts with a field's tag.
		readings, payload = file.readings([]int64{0}), e.rest
	}
	switch len(readings) {
	case 0:
		return nil, errors.New("the message indexes name no message of the schema")
	case 1:
		text, _, err := printProtobuf(readings[0].message, payload, limit)
		return text, err
	}
	return decodeAmbiguous(readings, payload, limit)
}

// decodeAmbiguous takes the registered reading, or else the only one that declares all fields of the
// payload with their types.
func decodeAmbiguous(readings []reading, payload []byte, limit int) ([]byte, error) {
	var fallback []byte // with undeclared fields
	failure := errAmbiguous(readings)
	if i := slices.IndexFunc(readings, func(r reading) bool { return r.registered }); i >= 0 {
		text, unknown, err := printProtobuf(readings[i].message, payload, limit)
		if (err == nil && !unknown) || exceedsLimit(err) {
			return text, err
		}
		fallback, failure = text, err
	}
	if len(readings) > readingsMax {
		return fallback, failure
	}
	var fitting []byte
	for _, r := range readings {
		switch text, unknown, err := printProtobuf(r.message, payload, limit); {
		case exceedsLimit(err): // the message may still be the right one
			return nil, err
		case err != nil || unknown:
		case fitting != nil && !bytes.Equal(text, fitting):
			return nil, errAmbiguous(readings)
		default:
			fitting = text
		}
	}
	if fitting == nil {
		return fallback, failure
	}
	return fitting, nil
}

func errAmbiguous(readings []reading) error {
	return fmt.Errorf("the message indexes can mean %s or %s, because serializers disagree on whether a map field takes an index; %s",
		readings[0].message.descriptor.FullName(), readings[1].message.descriptor.FullName(), reorderAdvice)
}

const reorderAdvice = "in the schema, declare nested messages before the map fields"

// messagePath returns the path to a Protobuf message, or nil for another format. The name may omit
// the package, and is empty for the first message.
func (s *Schema) messagePath(name string) (path []*messageLayout, _ error) {
	if s.format != Protobuf && name != "" {
		return nil, fmt.Errorf("only Protobuf has messages, and the schema is %s", s.format)
	} else if s.format != Protobuf {
		return nil, nil
	}
	file := s.layout()
	if len(file.nested) == 0 {
		return nil, errors.New("the schema declares no message")
	}
	first := file.nested[0].descriptor
	relative := strings.TrimPrefix(strings.TrimPrefix(name, "."), string(first.ParentFile().Package())+".")
	parent := file
	for part := range strings.SplitSeq(cmp.Or(relative, string(first.Name())), ".") {
		i := slices.IndexFunc(parent.nested, func(m *messageLayout) bool { return string(m.descriptor.Name()) == part })
		if i < 0 {
			return nil, fmt.Errorf("the schema has no message %q; its first is %s", name, first.FullName())
		}
		parent = parent.nested[i]
		path = append(path, parent)
	}
	return path, nil
}

// appendIndexes appends the indexes that the schema's text gives a message, as Java reads them. If
// a consumer that counts a descriptor would then find another declared message, or none, it appends
// the descriptor's indexes. It fails if those can mean another message too.
func appendIndexes(out []byte, file *messageLayout, path []*messageLayout) ([]byte, error) {
	var indexes, highest []int64
	for _, m := range path {
		indexes, highest = append(indexes, m.textIndex), append(highest, m.highestIndex)
	}
	if len(indexes) == 1 && indexes[0] == 0 {
		return append(out, 0), nil
	}
	differs := func(m *messageLayout) bool { return m.textIndex != m.highestIndex }
	last := path[len(path)-1]
	if slices.ContainsFunc(path[:len(path)-1], differs) || (differs(last) && len(file.readings(indexes)) > 1) {
		if indexes = highest; len(file.readings(indexes)) > 1 {
			return nil, fmt.Errorf("consumers would mistake %s for another message, because they disagree on whether a map field takes an index; %s",
				last.descriptor.FullName(), reorderAdvice)
		}
	}
	out = binary.AppendVarint(out, int64(len(indexes)))
	for _, index := range indexes {
		out = binary.AppendVarint(out, index)
	}
	return out, nil
}
