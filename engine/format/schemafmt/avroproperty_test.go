package schemafmt

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// modelType is a generated Avro type. Its encoder follows the specification, and shares no code with
// the package. It writes the one form that the package writes too: a single block, keys in order,
// and decimals without redundant bytes. So equal records have equal bytes.
type modelType struct {
	text  string // the definition
	name  string // a union has each name at most once
	write func(depth int) []byte
}

// avroModel draws from few names and values, so that branches and keys collide often.
type avroModel struct {
	*rand.Rand
	names   int
	defined []*modelType // including the records that are not complete yet
}

func oneOf[T any](m *avroModel, items ...T) T { return items[m.IntN(len(items))] }

func zigzag(n int64) []byte { return binary.AppendUvarint(nil, uint64(n<<1)^uint64(n>>63)) }

func counted(data string) []byte { return append(zigzag(int64(len(data))), data...) }

func (m *avroModel) int() int64 {
	return oneOf[int64](m, 0, 1, -1, 5, 20526, 1<<24+1, math.MaxInt32, math.MinInt32, int64(m.Int32()))
}

func (m *avroModel) long() int64 {
	return oneOf(m, m.int(), m.int(), 1773482400000, 1<<53+1, -62135596800001, 253402300799999, math.MaxInt64, math.MinInt64, m.Int64())
}

func (m *avroModel) float() float64 {
	f := oneOf(m, float64(m.long()), float64(m.int()), 0.1, 1.5, 1.25, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), math.NaN(),
		1e21, math.MaxFloat64, math.MaxFloat32, math.SmallestNonzeroFloat64, math.SmallestNonzeroFloat32, math.Float64frombits(m.Uint64()))
	if f != f {
		return math.Float64frombits(0x7ff8000000000000)
	}
	return f
}

func (m *avroModel) text() string {
	return oneOf(m, "", "A", "B", "AAA=", "AAAA", "NaN", "Infinity", "5", "null", "é\"\\\n\u0080😀", "1970-01-01", "1970-01-01T00:00:00Z",
		"1970-01-01T00:00:00", "00000000-0000-0000-0000-000000000000")
}

func (m *avroModel) key() string {
	return oneOf(m, "a", "b", "long", "double", "string", "map", "array", "null", "N1", "N2", "N3")
}

func (m *avroModel) bytes(size int) []byte {
	data := make([]byte, size)
	for i := range size * m.IntN(2) {
		data[i] = byte(m.Uint32())
	}
	return data
}

// unscaled returns a two's complement integer of at least the given size.
func (m *avroModel) unscaled(size int) []byte {
	n := oneOf(m, 0, 5, 100, 150, -128, 128, -500, m.long())
	data := new(big.Int).Mod(big.NewInt(n), new(big.Int).Lsh(big.NewInt(1), 72)).FillBytes(make([]byte, 9))
	for len(data) > size && int8(data[0]) == int8(data[1])>>7 {
		data = data[1:]
	}
	return data
}

func (m *avroModel) primitive() *modelType {
	t := &modelType{name: oneOf(m, "null", "boolean", "int", "long", "float", "double", "string", "bytes")}
	logical := ""
	switch t.name {
	case "null":
		t.write = func(int) []byte { return nil }
	case "boolean":
		t.write = func(int) []byte { return []byte{byte(m.IntN(2))} }
	case "int":
		logical = oneOf(m, "", "", "date", "time-millis", "timestamp-millis")
		t.write = func(int) []byte { return zigzag(m.int()) }
	case "long":
		logical = oneOf(m, "", "", "", "time-micros", "date", oneOf(m, "", "local-")+"timestamp-"+oneOf(m, "millis", "micros", "nanos"), "timestamp-millis")
		t.write = func(int) []byte { return zigzag(m.long()) }
	case "float":
		t.write = func(int) []byte { return binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(m.float()))) }
	case "double":
		t.write = func(int) []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(m.float())) }
	case "string":
		logical = oneOf(m, "", "", "uuid")
		t.write = func(int) []byte { return counted(m.text()) }
	case "bytes":
		logical = oneOf(m, "", "", "decimal", "big-decimal") // a decimal without a precision is invalid
		t.write = func(int) []byte { return counted(string(m.bytes(m.IntN(4)))) }
	}
	t.text = fmt.Sprintf(`{"type":%q,"logicalType":%q}`, t.name, logical)
	if logical == "" {
		t.text = `"` + t.name + `"`
	}
	return t
}

func (m *avroModel) define(kind, attributes string, write func(int) []byte) *modelType {
	m.names++
	t := &modelType{name: fmt.Sprint("N", m.names), write: write}
	t.text = fmt.Sprintf(`{"type":%q,"name":%q,%s}`, kind, t.name, attributes)
	m.defined = append(m.defined, t)
	return t
}

func (m *avroModel) scalar() *modelType {
	decimal := fmt.Sprintf(`"logicalType":"decimal","precision":21,"scale":%d`, m.IntN(3))
	switch size := 2 + m.IntN(2); m.IntN(14) {
	case 0, 1:
		return m.define("enum", `"symbols":["A",`+oneOf(m, `"B"`, `"NaN"`, `"AAAA"`)+`]`, func(int) []byte { return zigzag(m.Int64N(2)) })
	case 2:
		return m.define("fixed", fmt.Sprint(`"size":`, size), func(int) []byte { return m.bytes(size) })
	case 3:
		return m.define("fixed", `"size":16,"logicalType":"uuid"`, func(int) []byte { return m.bytes(16) })
	case 4:
		return m.define("fixed", `"size":9,`+decimal, func(int) []byte { return m.unscaled(9) })
	case 5:
		return &modelType{text: `{"type":"bytes",` + decimal + `}`, name: "bytes", write: func(int) []byte { return counted(string(m.unscaled(1))) }}
	}
	return m.primitive()
}

func (m *avroModel) record(levels int) *modelType {
	var fields []*modelType
	t := m.define("record", "FIELDS", func(depth int) (data []byte) {
		for _, field := range fields {
			data = append(data, field.write(depth+1)...)
		}
		return data
	})
	var texts []string
	for _, name := range oneOf(m, nil, []string{"a"}, []string{"a"}, []string{"a", "b"}, []string{"b", "a"}, []string{m.key()}) {
		field := m.typ(levels-1, true)
		fields = append(fields, field)
		texts = append(texts, fmt.Sprintf(`{"name":%q,"type":%s%s}`, name, field.text, oneOf(m, "", "", `,"default":null`)))
	}
	t.text = strings.Replace(t.text, "FIELDS", `"fields":[`+strings.Join(texts, ",")+`]`, 1)
	return t
}

func (m *avroModel) collection(levels int) *modelType {
	kind, items := oneOf(m, "array", "map", "map"), m.typ(levels-1, true)
	text := fmt.Sprintf(`{"type":%q,%q:%s}`, kind, map[string]string{"array": "items", "map": "values"}[kind], items.text)
	return &modelType{text: text, name: kind, write: func(depth int) (data []byte) {
		keys := slices.Compact(slices.Sorted(slices.Values([]string{m.key(), m.key()}[:oneOf(m, 0, 1, 1, 1, 2)])))
		if len(keys) > 0 {
			data = zigzag(int64(len(keys)))
		}
		for _, key := range keys {
			if kind == "map" {
				data = append(data, counted(key)...)
			}
			data = append(data, items.write(depth+1)...)
		}
		return append(data, 0)
	}}
}

// union may refer to the records around it. Its first branch never does, and ends the recursion.
func (m *avroModel) union(levels int) *modelType {
	var branches []*modelType
	var texts []string
	for range 2 + m.IntN(4) {
		known := len(m.defined)
		var branch *modelType
		if len(branches) > 0 && known > 0 && m.IntN(4) == 0 {
			target := oneOf(m, m.defined...)
			branch = &modelType{text: `"` + target.name + `"`, name: target.name, write: target.write}
		} else {
			branch = m.typ(levels, false)
		}
		if slices.ContainsFunc(branches, func(other *modelType) bool { return other.name == branch.name }) {
			m.defined = m.defined[:known]
			continue
		}
		branches, texts = append(branches, branch), append(texts, branch.text)
	}
	return &modelType{text: "[" + strings.Join(texts, ",") + "]", write: func(depth int) []byte {
		i := 0
		if depth < 7 {
			i = m.IntN(len(branches))
		}
		return append(zigzag(int64(i)), branches[i].write(depth)...)
	}}
}

func (m *avroModel) typ(levels int, mayBeUnion bool) *modelType {
	switch n := m.IntN(10); {
	case mayBeUnion && m.IntN(2) == 0:
		return m.union(levels)
	case levels > 0 && n < 4:
		return m.record(levels)
	case levels > 0 && n < 6:
		return m.collection(levels)
	}
	return m.scalar()
}

func TestAvroRecordsSurviveDecodingAndEncoding(t *testing.T) {
	seeds, named, records := uint64(1500), 0, 0
	if testing.Short() {
		seeds = 400
	}
	for seed := range seeds {
		m := &avroModel{Rand: rand.New(rand.NewPCG(seed, 0))}
		model := m.union(int(seed % 4))
		encoder, err := NewEncoder(avroOf(model.text), 1, "")
		if err != nil {
			t.Fatalf("seed %d: %s: %v", seed, model.text, err)
		}
		for range 20 {
			want := append([]byte{0, 0, 0, 0, 1}, model.write(0)...)
			text, err := encoder.Preview(want)
			got, again := encoder.Encode(text)
			if !bytes.Equal(got, want) {
				t.Fatalf("seed %d: %s\n%x became %s (%v), and then\n%x (%v)", seed, model.text, want, text, err, got, again)
			}
			if records++; bytes.Contains(text, []byte(`{"N`)) {
				named++
			}
		}
	}
	if t.Logf("%d of %d records have the name of a type", named, records); named < records/50 || named > records/2 {
		t.Error("the generator is one-sided")
	}
}
