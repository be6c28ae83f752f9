package schemafmt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	// unknownMember holds the fields that a message does not declare, as they are on the wire. No
	// field can have this name.
	unknownMember = "@unknown"
	// pendingMax limits the runs and map entries that wait to be printed, to about 8 MB.
	pendingMax = 150_000
	// textFormBytesMax limits the messages that are unmarshaled to be printed.
	textFormBytesMax = 64 << 10
)

var errPending = errors.New("the record has more than 150,000 entries in a map, or as many fields out of order")

// exceedsLimit reports whether err is about cairn's limits, and not about the data's type.
func exceedsLimit(err error) bool {
	return errors.Is(err, errLarge) || errors.Is(err, errDeep) || errors.Is(err, errPending)
}

// protobufPrinter writes a message as JSON. Protobuf's own mapping omits zeros, quotes 64-bit
// integers and renames fields, each of which makes filters and plots silently wrong.
//
// It reads the wire format directly, because two bytes of input can be an unmarshaled message of
// several hundred bytes. For each message, it:
//
//  1. splits the bytes into runs, of which encoders write one for each field;
//  2. sorts the runs by the fields' declarations;
//  3. prints each field from its runs, and then drops them.
type protobufPrinter struct {
	out     []byte
	limit   int
	runs    []run // of the messages that are being printed, the outermost first
	entries int   // of the maps that are being printed
	depth   int
	unknown bool // a message had undeclared fields
}

// printProtobuf returns at most limit bytes of JSON. unknown means that it has an unknownMember.
func printProtobuf(m *messageLayout, payload []byte, limit int) (text []byte, unknown bool, err error) {
	p := protobufPrinter{out: make([]byte, 0, min(64+2*len(payload), limit)), limit: limit}
	err = p.single(&fieldLayout{message: m}, wireValue{content: payload})
	if err == nil && len(p.out) > limit {
		err = errLarge
	}
	if err != nil {
		return nil, false, err
	}
	return p.out, p.unknown, nil
}

// scan adds the runs of a message's bytes.
func (p *protobufPrinter) scan(m *messageLayout, data []byte) error {
	start := 0
	for at := 0; at < len(data); {
		number, value, length := readField(data[at:])
		if length < 0 {
			return errWire(length)
		}
		field := m.byNumber[number]
		switch {
		case !number.IsValid():
			return fmt.Errorf("the data is not valid Protobuf: it has the field number %d", number)
		case field != nil && !field.accepts(value.kind):
			return inField(field.name, errors.New("the data has another type, so it was written with another schema"))
		case field == nil && (m.form != objectForm || m.descriptor.IsMapEntry()):
			return fmt.Errorf("%s has no field %d, so the data was written with another schema", m.descriptor.FullName(), number)
		case at > 0 && p.runs[len(p.runs)-1].field == field:
		case len(p.runs)+p.entries >= pendingMax:
			return errPending
		default:
			p.runs, start = append(p.runs, run{field: field}), at
		}
		at += length
		p.runs[len(p.runs)-1].data = data[start:at]
	}
	return nil
}

// take sorts the runs from base on. They stay valid until p.runs is cut to base.
func (p *protobufPrinter) take(base int) []run {
	runs := p.runs[base:]
	slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(a.slot(), b.slot()) })
	return runs
}

// single prints one value.
func (p *protobufPrinter) single(f *fieldLayout, value wireValue) (err error) {
	if len(p.out) > p.limit {
		return errLarge
	}
	if f.message == nil {
		if f.kind == protoreflect.StringKind && !p.fits(value.content) {
			return errLarge
		}
		p.out, err = appendScalar(p.out, f, value)
		return err
	}
	base := len(p.runs)
	if err := p.scan(f.message, value.content); err != nil {
		return err
	}
	return p.message(f.message, base)
}

// fits reports whether a string stays within the limit. Each control character takes six bytes.
func (p *protobufPrinter) fits(text []byte) bool {
	space := p.limit - len(p.out) - len(text)
	if space >= 5*len(text) {
		return true
	}
	for _, c := range text {
		if (c < ' ' && c != '\n') || c == 0x7f {
			space -= 5
		}
	}
	return space >= 0
}

// singular prints a field that is not repeated. Several values of a message are merged.
func (p *protobufPrinter) singular(f *fieldLayout, runs []run) error {
	if f.message == nil {
		return p.single(f, lastValue(runs))
	}
	base := len(p.runs)
	for c := valuesOf(runs); c.next(); {
		if err := p.scan(f.message, c.value.content); err != nil {
			return err
		}
	}
	return p.message(f.message, base)
}

// message prints and drops the runs from base on.
func (p *protobufPrinter) message(m *messageLayout, base int) (err error) {
	if p.depth > DepthMax {
		return errDeep
	}
	p.depth++
	switch runs := p.take(base); m.form {
	case objectForm:
		err = p.object(m, runs)
	case wrapperForm:
		err = p.field(&m.fields[0], runs)
	case valueForm:
		err = p.value(runs)
	case textForm:
		err = p.text(m, runs)
	}
	p.depth--
	p.runs = p.runs[:base]
	return err
}

func (p *protobufPrinter) object(m *messageLayout, runs []run) error {
	p.out = append(p.out, '{')
	for i := range m.fields {
		f := &m.fields[i]
		own := runsOf(f, runs)
		switch absent := len(own) == 0 && f.presence; {
		case len(p.out) > p.limit:
			return errLarge
		case absent && f.required:
			return inField(f.name, errors.New("the field is required, and the data lacks it"))
		case absent && f.message != nil && f.message.form == valueForm: // null is one of its values
		case absent:
			p.out = append(append(appendComma(p.out), f.member...), "null"...)
		default:
			p.out = append(appendComma(p.out), f.member...)
			if err := p.field(f, own); err != nil {
				return inField(f.name, err)
			}
		}
	}
	if i := slices.IndexFunc(runs, func(r run) bool { return r.field == nil }); i >= 0 {
		p.out, p.unknown = appendBase64(appendName(p.out, unknownMember), joinRuns(runs[i:])), true
	}
	p.out = append(p.out, '}')
	return nil
}

func (p *protobufPrinter) field(f *fieldLayout, runs []run) error {
	switch {
	case f.isMap:
		return p.mapField(f.message, runs)
	case f.isList:
		return p.list(f, runs)
	}
	return p.singular(f, runs)
}

func (p *protobufPrinter) list(f *fieldLayout, runs []run) error {
	p.out = append(p.out, '[')
	kind := f.wireType()
	for c := valuesOf(runs); c.next(); {
		if c.value.kind == kind {
			p.out = appendComma(p.out)
			if err := p.single(f, c.value); err != nil {
				return err
			}
			continue
		}
		for packed := c.value.content; len(packed) > 0; {
			item, length := readValue(0, kind, packed)
			if length < 0 {
				return errWire(length)
			}
			p.out, packed = appendComma(p.out), packed[length:]
			if err := p.single(f, item); err != nil {
				return err
			}
		}
	}
	p.out = append(p.out, ']')
	return nil
}

// mapEntry has a key as text, and the bytes of its entry.
type mapEntry struct{ key, data []byte }

// mapField prints a map in the order of its keys. Of equal keys, the last applies.
func (p *protobufPrinter) mapField(m *messageLayout, runs []run) error {
	entries, err := p.readEntries(m, runs)
	if err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(a, b mapEntry) int { return bytes.Compare(a.key, b.key) })
	p.entries += len(entries)
	p.out = append(p.out, '{')
	for i, entry := range entries {
		if i+1 < len(entries) && bytes.Equal(entry.key, entries[i+1].key) {
			continue
		}
		base := len(p.runs)
		if err := p.scan(m, entry.data); err != nil {
			return err
		}
		if !p.fits(entry.key) {
			return errLarge
		}
		p.out = appendName(p.out, string(entry.key))
		if err := p.singular(m.byNumber[2], runsOf(m.byNumber[2], p.take(base))); err != nil {
			return err
		}
		p.runs = p.runs[:base]
	}
	p.out = append(p.out, '}')
	p.entries -= len(entries)
	return nil
}

func (p *protobufPrinter) readEntries(m *messageLayout, runs []run) ([]mapEntry, error) {
	count := 0
	for c := valuesOf(runs); c.next(); {
		count++
	}
	if len(p.runs)+p.entries+count > pendingMax {
		return nil, errPending
	}
	entries, keyField, base := make([]mapEntry, 0, count), m.byNumber[1], len(p.runs)
	for c := valuesOf(runs); c.next(); {
		if err := p.scan(m, c.value.content); err != nil {
			return nil, err
		}
		key, err := keyText(keyField, lastValue(runsOf(keyField, p.take(base))))
		if err != nil {
			return nil, err
		}
		entries, p.runs = append(entries, mapEntry{key, c.value.content}), p.runs[:base]
	}
	return entries, nil
}

// value prints a google.protobuf.Value.
func (p *protobufPrinter) value(runs []run) error {
	if len(runs) == 0 {
		return errors.New("the " + valueName + " is empty")
	}
	f := runs[len(runs)-1].field
	runs = runsOf(f, runs)
	switch f.kind {
	case protoreflect.EnumKind:
		p.out = append(p.out, "null"...)
		return nil
	case protoreflect.DoubleKind:
		if number := math.Float64frombits(lastValue(runs).bits); math.IsNaN(number) || math.IsInf(number, 0) {
			return fmt.Errorf("a %s cannot be %v", valueName, number)
		}
	}
	return p.field(f, runs)
}

// text prints a message in Protobuf's own mapping.
func (p *protobufPrinter) text(m *messageLayout, runs []run) error {
	data, message := joinRuns(runs), dynamicpb.NewMessage(m.descriptor)
	if len(data) > textFormBytesMax {
		return fmt.Errorf("a %s may have at most %d bytes", m.descriptor.FullName(), textFormBytesMax)
	}
	if err := proto.Unmarshal(data, message); err != nil {
		return err
	}
	text, err := protojson.Marshal(message)
	if err != nil {
		return err
	}
	p.out, err = appendCompact(p.out, text) // protojson adds spaces at random
	return err
}
