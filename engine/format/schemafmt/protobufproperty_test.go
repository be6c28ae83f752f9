package schemafmt

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoModel generates a schema and its records. It shares no code with the package, and writes the
// wire format by hand.
type protoModel struct {
	*rand.Rand
	proto3   bool
	messages [][]modelField // M0 is at the top level, and has the others as nested messages
}

type modelField struct {
	label, kind, key string // label may be "oneof" or "map"
	number           uint64
	options          string
}

var (
	modelNumbers = []string{"int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "float", "double", "E"}
	modelKeys    = append([]string{"string"}, modelNumbers[:11]...)
	modelOthers  = []string{
		"string", "bytes", "M0", "M0.M1", "M0.M2", "M0.M3", "Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue", "Any",
		"DoubleValue", "UInt64Value", "StringValue",
	}
)

func pickFrom[T any](g *protoModel, choices ...T) T { return choices[g.IntN(len(choices))] }

func newProtoModel(seed uint64) *protoModel {
	g := &protoModel{Rand: rand.New(rand.NewPCG(seed, 0)), proto3: seed%2 == 0, messages: make([][]modelField, 4)}
	for m := range g.messages {
		for _, number := range g.Perm(12)[:1+g.IntN(8)] {
			f := modelField{label: pickFrom(g, "", "optional", "repeated", "oneof", "map"), number: uint64(1 + number*number*number)}
			f.kind, f.key = pickFrom(g, pickFrom(g, modelNumbers, modelOthers)...), pickFrom(g, modelKeys...)
			numeric := slices.Contains(modelNumbers, f.kind)
			switch {
			case f.label == "repeated" && numeric:
				f.options = pickFrom(g, "", " [packed = true]", " [packed = false]")
			case f.label == "" && !g.proto3 && numeric:
				f.label = "required"
			case f.label == "" && !g.proto3:
				f.label = "optional"
			case f.label == "optional" && !g.proto3 && strings.Contains(f.kind, "int"):
				f.options = " [default = 7]"
			}
			g.messages[m] = append(g.messages[m], f)
		}
	}
	return g
}

// text spells maps as Java does, or with map<>. The nested messages follow the maps.
func (g *protoModel) text(java bool) string {
	text := `syntax = "proto2"; package p;`
	if g.proto3 {
		text = `syntax = "proto3"; package p;`
	}
	for _, name := range []string{"timestamp", "duration", "field_mask", "struct", "any", "wrappers"} {
		text += `import "google/protobuf/` + name + `.proto";`
	}
	text += "enum E { option allow_alias = true; A = 0; B = 1; ALIAS = 1; LOW = -2147483648; }\nmessage M0 {\n" + g.body(0, java)
	for m := 1; m < len(g.messages); m++ {
		text += fmt.Sprintf("message M%d {\n%s}\n", m, g.body(m, java))
	}
	return text + "}"
}

func (g *protoModel) body(m int, java bool) string {
	var fields, oneof, entries string
	for _, f := range g.messages[m] {
		kind, end := f.kind, fmt.Sprintf(" f_%d = %[1]d%s;\n", f.number, f.options)
		if kind[0] <= 'Z' && kind[0] != 'M' && kind != "E" {
			kind = ".google.protobuf." + kind
		}
		switch label := map[bool]string{false: "optional"}[g.proto3]; {
		case f.label == "oneof":
			oneof += kind + end
		case f.label == "map" && java:
			fields += fmt.Sprintf("repeated F%dEntry%s", f.number, end)
			entries += fmt.Sprintf("message F%dEntry { option map_entry = true; %s %s key = 1; %[2]s %[4]s value = 2; }\n", f.number, label, f.key, kind)
		case f.label == "map":
			fields += fmt.Sprintf("map<%s, %s>%s", f.key, kind, end)
		default:
			fields += f.label + " " + kind + end
		}
	}
	if oneof != "" {
		fields += "oneof choice {\n" + oneof + "}\n"
	}
	return fields + entries
}

func tagged(number, wireType uint64, value []byte) []byte {
	out := binary.AppendUvarint(nil, number<<3|wireType)
	if wireType == 2 {
		out = binary.AppendUvarint(out, uint64(len(value)))
	}
	return append(out, value...)
}

func uvarint(n int64) []byte { return binary.AppendUvarint(nil, uint64(n)) }

// record writes fields in any order, repeats singular ones, and adds undeclared ones.
func (g *protoModel) record(m, depth int) []byte {
	var parts [][]byte
	for _, f := range g.messages[m] {
		count := pickFrom(g, 0, 1, 1, 1, 2, 3)
		if f.label == "required" {
			count = max(count, 1)
		} else if depth > 2 {
			count = 0
		}
		if mergesBadly := f.kind == "Duration" && f.label != "repeated"; mergesBadly {
			count = min(count, 1)
		}
		for range count {
			wireType, value := g.value(f.kind, depth+1)
			if f.label == "map" {
				keyType, key := g.value(f.key, 0)
				wireType, value = 2, slices.Concat(tagged(2, wireType, value), pickFrom(g, nil, tagged(1, keyType, key), tagged(1, keyType, key)))
			} else if f.label == "repeated" && wireType != 2 && g.IntN(2) == 0 {
				_, second := g.value(f.kind, 0)
				wireType, value = 2, append(value, second...)
			}
			parts = append(parts, tagged(f.number, wireType, value))
		}
	}
	for g.IntN(6) == 0 {
		wireType, value := g.value(pickFrom(g, "bytes", "int64", "float"), 0)
		parts = append(parts, tagged(pickFrom[uint64](g, 3, 1<<29-1), wireType, value))
	}
	if g.IntN(2) == 0 {
		g.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	}
	return slices.Concat(parts...)
}

func (g *protoModel) value(kind string, depth int) (wireType uint64, value []byte) {
	wide := pickFrom(g, 0, 1, -1, math.MinInt64, math.MaxInt64, 1<<53+1, int64(g.Uint64()))
	narrow := pickFrom(g, 0, 1, -1, math.MinInt32, math.MaxInt32, int32(g.Uint32()))
	real := pickFrom(g, 0, math.Copysign(0, -1), math.Float64frombits(0x7ff8<<48), math.Inf(1), math.Inf(-1), math.MaxFloat64, math.MaxFloat32,
		math.SmallestNonzeroFloat64, math.SmallestNonzeroFloat32, 1e21, float64(wide), g.NormFloat64())
	switch kind {
	case "int32", "E":
		return 0, uvarint(int64(narrow))
	case "uint32", "sint32":
		return 0, uvarint(int64(uint32(narrow)))
	case "int64", "uint64", "sint64":
		return 0, uvarint(wide)
	case "bool":
		return 0, uvarint(wide & 1)
	case "fixed32", "sfixed32":
		return 5, binary.LittleEndian.AppendUint32(nil, uint32(narrow))
	case "fixed64", "sfixed64":
		return 1, binary.LittleEndian.AppendUint64(nil, uint64(wide))
	case "float":
		return 5, binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(real)))
	case "double":
		return 1, binary.LittleEndian.AppendUint64(nil, math.Float64bits(real))
	case "string":
		return 2, []byte(pickFrom(g, "", "a", "NaN", "null", "007", "\"\\\n\t\x00\x7f", "Süd \U0001F321\uFFFD\u2028"))
	case "bytes":
		return 2, uvarint(wide)[1:]
	}
	if kind[0] == 'M' {
		return 2, g.record(int(kind[len(kind)-1]-'0'), depth)
	}
	return 2, g.wellKnown(kind, depth)
}

func (g *protoModel) wellKnown(kind string, depth int) (data []byte) {
	field := func(number uint64, kind string) []byte {
		wireType, value := g.value(kind, depth+1)
		return tagged(number, wireType, value)
	}
	nanos := pickFrom[int64](g, 0, 1, 5000, 999_999_999)
	switch kind {
	case "Timestamp":
		return slices.Concat(tagged(1, 0, uvarint(pickFrom(g, 0, -62135596800, 253402300799, g.Int64N(1<<32)))), tagged(2, 0, uvarint(nanos)))
	case "Duration":
		sign := pickFrom[int64](g, 1, -1)
		return slices.Concat(tagged(1, 0, uvarint(sign*pickFrom[int64](g, 0, 315576000000))), tagged(2, 0, uvarint(sign*nanos)))
	case "FieldMask":
		return pickFrom(g, nil, tagged(1, 2, []byte("a.b_c")))
	case "Any":
		return slices.Concat(field(1, "string"), field(2, "bytes"))
	case "Value":
		number := pickFrom(g, math.Copysign(0, -1), 1e-7, 1<<63, g.NormFloat64())
		return pickFrom(g, tagged(1, 0, []byte{0}), tagged(2, 1, binary.LittleEndian.AppendUint64(nil, math.Float64bits(number))),
			field(3, "string"), field(4, "bool"), field(5, "Struct"), field(6, "ListValue"))
	case "Struct", "ListValue":
		for range g.IntN(max(5-depth, 1)) {
			if kind == "Struct" {
				data = append(data, tagged(1, 2, slices.Concat(field(1, "string"), field(2, "Value")))...)
			} else {
				data = append(data, field(1, "Value")...)
			}
		}
		return data
	}
	return pickFrom(g, nil, field(1, strings.ToLower(strings.TrimSuffix(kind, "Value"))))
}

// libraryForm returns the same bytes for equal records. Unlike proto.Equal, it tells 0 from -0.
func libraryForm(message protoreflect.MessageDescriptor, payload []byte) ([]byte, error) {
	m := dynamicpb.NewMessage(message)
	if err := proto.Unmarshal(payload, m); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

func TestProtobufDecodingAndEncodingGivesAnEqualRecord(t *testing.T) {
	seeds := uint64(200)
	if testing.Short() {
		seeds = 40
	}
	for seed := range seeds {
		g := newProtoModel(seed)
		m := g.IntN(len(g.messages))
		name := strings.TrimSuffix(fmt.Sprintf("M0.M%d", m), ".M0")
		encoder, err := NewEncoder(protoOf(g.text(true)), 1, name)
		plain, plainErr := NewPlainDecoder(protoOf(g.text(false)), name)
		if err != nil || plainErr != nil {
			t.Fatalf("seed %d: %v, %v in\n%s", seed, err, plainErr, g.text(true))
		}
		prefix := []byte{0, 0, 0, 0, 1, 0}
		if m > 0 { // as Python counts
			prefix = []byte{0, 0, 0, 0, 1, 4, 0, byte(2 * (m - 1 + strings.Count(g.body(0, false), "map<")))}
		}
		for range 10 {
			payload := g.record(m, 0)
			want, err := libraryForm(encoder.message, payload)
			if err != nil {
				t.Fatalf("seed %d: the model wrote %x: %v", seed, payload, err)
			}
			text, decodeErr := encoder.Preview(slices.Concat(prefix, payload))
			encoded, encodeErr := encoder.Encode(text)
			if decodeErr != nil || encodeErr != nil || !bytes.Equal(encoded, slices.Concat(prefix, want)) {
				t.Fatalf("seed %d: %x\nbecame %s (%v),\nand then %x (%v), in\n%s", seed, want, text, decodeErr, encoded, encodeErr, g.text(false))
			}
			if other, err := plain.Decode(payload); !bytes.Equal(other, text) {
				t.Fatalf("seed %d: with map<>, %s is %s (%v)", seed, text, other, err)
			}
		}
	}
}

// What decodes must be JSON, and encoding it must not change it.
func FuzzProtobufPayload(f *testing.F) {
	var encoders []*Encoder
	for seed := range uint64(8) {
		g := newProtoModel(seed)
		encoder, _ := NewEncoder(protoOf(g.text(true)), 1, "")
		encoders = append(encoders, encoder)
		f.Add(uint8(seed), g.record(0, 0))
	}
	f.Fuzz(func(t *testing.T, schema uint8, payload []byte) {
		encoder := encoders[int(schema)%len(encoders)]
		text, err := encoder.Preview(slices.Concat(encoder.prefix, payload))
		if err != nil {
			expect(t, "decoding", nil, err, "!")
			return
		}
		encoded, err := encoder.Encode(text)
		if err == errDeep { // JSON has a level for each list
			return
		}
		if again, _ := encoder.Preview(encoded); !json.Valid(text) || !bytes.Equal(again, text) {
			t.Fatalf("%s became %s (%v)", text, again, err)
		}
	})
}
