package summary

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"

	"cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/timefield"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/records"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// query returns a query for fields and groupings, each separated by spaces.
func query(fields, by string, every time.Duration) Query {
	q := Query{Zone: time.UTC, Period: kafkaread.Period{From: math.MinInt64, To: math.MaxInt64}}
	for name := range strings.SplitSeq(fields, " ") {
		q.Fields = append(q.Fields, must(recordfmt.ParseField(name)))
	}
	for text := range strings.FieldsSeq(by) {
		q.By = append(q.By, must(ParseGrouping(text)))
	}
	if every > 0 {
		q.Grid = new(must(timefield.NewGrid(timefield.LengthOf(every), nil, 0)))
	}
	return q
}

func valued(values ...string) (list []records.Record) {
	for _, v := range values {
		list = append(list, records.Record{Value: []byte(v)})
	}
	return list
}

// summarize overwrites each record after its use, as a Reader does.
func summarize(q Query, list []records.Record) (*Result, error) {
	b := NewBuilder(q, NewMemory(1<<30))
	for i, r := range list {
		r.Offset, r.Key, r.Value = int64(i), bytes.Clone(r.Key), bytes.Clone(r.Value)
		if err := b.Add(&r, true); err != nil {
			return nil, err
		}
		clear(r.Key)
		clear(r.Value)
	}
	return b.Finish(records.Failures{})
}

func csvOf(r *Result) string {
	var out strings.Builder
	if err := r.WriteCSV(&out, false); err != nil {
		panic(err)
	}
	return strings.TrimPrefix(out.String(), "\ufeff")
}

func rational(text string) *big.Rat {
	r, ok := new(big.Rat).SetString(text)
	if !ok {
		panic("not a number: " + text)
	}
	return r
}

func randomNumber(r *rand.Rand, kinds int) string {
	switch r.IntN(kinds) {
	case 0:
		return strconv.FormatFloat(r.NormFloat64()*30, 'f', r.IntN(4), 64)
	case 1:
		return strconv.FormatFloat(r.NormFloat64()*math.Pow10(r.IntN(8)-4), 'g', -1, 64)
	case 2:
		return strconv.FormatInt(int64(r.Uint64()), 10)
	case 3:
		return fmt.Sprintf("%de%d", r.Int64()>>r.IntN(64)-5, r.IntN(50)-25)
	case 4:
		return fmt.Sprintf("%d.%d", r.Uint64(), r.Uint64())
	}
	return strconv.FormatFloat(r.NormFloat64()*math.Pow10(r.IntN(600)-300), 'e', -1, 64)
}

func TestFiguresEqualRationalArithmetic(t *testing.T) {
	type reading struct {
		time  int64
		value *big.Rat
	}
	for seed := range uint64(120) {
		r := rand.New(rand.NewPCG(seed, 0))
		var list []records.Record
		want := map[string][]reading{}
		for range 1 + r.IntN(200) {
			key, at, text := fmt.Sprint("k", r.IntN(1+int(seed%40))), r.Int64N(30)*100, randomNumber(r, 1+int(seed%6))
			list = append(list, records.Record{Key: []byte(key), Timestamp: at, Value: []byte(`{"v":` + text + `}`)})
			id := fmt.Sprintf("1970-01-01T00:00:0%dZ %s", at/1000, key)
			want[id] = append(want[id], reading{at, rational(text)})
		}
		var ids []string
		for cells := range must(summarize(query("v", "key", time.Second), list)).rows() {
			id := fmt.Sprintf("%s %s", cells[0], cells[2])
			ids = append(ids, id)
			readings, sum := want[id], new(big.Rat)
			slices.SortStableFunc(readings, func(a, b reading) int { return cmp.Compare(a.time, b.time) })
			for _, reading := range readings {
				sum.Add(sum, reading.value)
			}
			byValue, count := func(a, b reading) int { return a.value.Cmp(b.value) }, big.NewRat(int64(len(readings)), 1)
			low, high := slices.MinFunc(readings, byValue).value, slices.MaxFunc(readings, byValue).value
			for column, exact := range map[int]*big.Rat{4: count, 5: low, 6: high, 8: sum, 9: readings[0].value, 10: readings[len(readings)-1].value} {
				if !json.Valid(cells[column]) || rational(string(cells[column])).Cmp(exact) != 0 {
					t.Fatalf("seed %d, %s: column %d is %s, want %s", seed, id, column, cells[column], exact.FloatString(30))
				}
			}
			mean, exact := rational(string(cells[7])), new(big.Rat).Quo(sum, count)
			excess, allowed := new(big.Rat).Sub(mean, exact), new(big.Rat).Mul(exact, rational("5e-17"))
			if excess.Abs(excess).Cmp(allowed.Abs(allowed)) > 0 || mean.Cmp(low) < 0 || mean.Cmp(high) > 0 {
				t.Fatalf("seed %d, %s: the mean is %s, want %s", seed, id, cells[7], exact.FloatString(30))
			}
		}
		if len(ids) != len(want) || !slices.IsSorted(ids) {
			t.Fatalf("seed %d: the rows are %q, want %d in order", seed, ids, len(want))
		}
	}
}

func TestDigitsSurvive(t *testing.T) {
	for values, want := range map[string]string{
		strings.Repeat("0.1 ", 10_000):              "10000,0.1,0.1,0.1,1000,0.1,0.1",
		"9007199254740993 9007199254740994":         "2,9007199254740993,9007199254740994,9007199254740993.5,18014398509481987,9007199254740993,9007199254740994",
		"-9223372036854775808 -9223372036854775808": "2,-9223372036854775808,-9223372036854775808,-9223372036854775808,-18446744073709551616,-9223372036854775808,-9223372036854775808",
		"1e308 1.5e308":                             "2,1e308,1.5e308,1.25e308,2.5e308,1e308,1.5e308",
		"1e100 1 -1e100":                            "3,-1e100,1e100,0.33333333333333333,1,1e100,-1e100",
		`-0.0 "-2.50" +.5 true false 1E-30`:         "6,-2.5,1,-0.16666666666666667,-0.999999999999999999999999999999,0,1e-30",
	} {
		if got := csvOf(must(summarize(query("", "", 0), valued(strings.Fields(values)...)))); !strings.HasSuffix(got, "\n\"\","+want+"\n") {
			t.Errorf("%.50s gives\n%swant %s", values, got, want)
		}
	}
}

func TestEverySkipIsCounted(t *testing.T) {
	for want, list := range map[string][]records.Record{
		"a.v missing":      valued(`{}`, `{"a":1}`, `7`, `"{\"a\":{\"v\":1}}"`, `{"v":1}`),
		"a.v null":         valued(`{"a":{"v":null}}`),
		"a.v not_a_number": valued(`{"a":{"v":"ERR"}}`, `{"a":{"v":NaN}}`, `{"a":{"v":-inf}}`, `{"a":{"v":"0x10"}}`, `{"a":{"v":""}}`, `{"a":{"v":[1]}}`, `{"a":{"v":"1,5"}}`),
		"a.v out_of_range": valued(`{"a":{"v":1e401}}`, `{"a":{"v":1e99999999999999999999}}`, `{"a":{"v":`+strings.Repeat("1", 401)+`}}`),
		"a.v duplicate":    valued(`{"a":{"v":1,"v":2}}`, `{"a":{"v":1},"a":{}}`, `{"a":{"v":1,"\u0076":2}}`),
		" duplicate":       valued(`{"g":1,"g":2,"a":{"v":1}}`),
		" not_json":        valued(`online`, ``, `{"a":{"v":12`, `{"a":{"v":1}} x`, strings.Repeat("[", 1<<20)),
		" tombstone":       {{}},
		" unreadable":      {{Unreadable: "too large"}},
		" undecodable":     {{Value: []byte{0}, Decoded: &records.Decoded{Value: &api.RecordSchema{Error: "no such schema"}}}},
		" no_time":         {{Value: []byte(`{"a":{"v":1}}`), Timestamp: -1}},
	} {
		good := valued("\ufeff"+`{"a":{"v":1}}`, `{"x":NaN,"b":{"v":5},"s":"a\"nan","a":{"v":2}}`)
		report := must(summarize(query("a.v", "g", time.Hour), append(good, list...))).Report
		if len(report.Skipped) != 1 || report.Rows != 1 {
			t.Fatalf("%s: the report is %+v", want, report)
		}
		skip := report.Skipped[0]
		if got := *cmp.Or(skip.Field, new("")) + " " + skip.Reason; got != want || int(skip.Count) != len(list) || skip.Offset != 2 {
			t.Errorf("got %s for %d records from offset %d, want %s for %d", got, skip.Count, skip.Offset, want, len(list))
		}
	}
}

func TestAdviceForAMistakenField(t *testing.T) {
	list := valued(`{"temp":1,"state":"on","motor":{"r.p.m":"7"},"axes":[1,2]}`)
	for field, want := range map[string]string{
		"tmep":       `numbers in the fields temp, motor.r\.p\.m, axes.0; did you mean temp instead of tmep?`,
		"":           "skipped the value in 1 record: it is not a number",
		"state":      `it is not a number (at offset 0 of partition 0: "on")`,
		"temp,state": "give each field separately",
	} {
		_, err := summarize(query(field, "", 0), list)
		if !errors.As(err, new(*NoValuesError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: the error is %v, want %s", field, err, want)
		}
	}
	notes := strings.Join(must(summarize(query(`motor.r\.p\.m tmp`, "header:site", 0), list)).Report.Notes, "\n")
	if !strings.Contains(notes, "did you mean temp") || !strings.Contains(notes, `no selected record has the header "site"`) {
		t.Errorf("the notes are %s", notes)
	}
	if r, err := summarize(query("temp", "", 0), valued(`{"temp":null}`, `{}`)); err != nil || r.Report.Rows != 0 {
		t.Errorf("a sensor without readings gives %v", err)
	}
}

func TestGroupsInEachFormat(t *testing.T) {
	list := valued(`{"v":-1.5,"count":"a"}`, `{"v":2}`, `{"v":3,"count":7}`, `{"v":4}`, `{"v":5}`)
	list[0].Key, list[2].Key, list[3].Key, list[4].Key = []byte("=1+1"), []byte{0xff}, []byte{}, []byte(`"m1"`)
	list[0].Headers = []records.Header{{Key: "site", Value: []byte("old")}, {Key: "site", Value: []byte("Köln")}}
	list[4].Decoded = &records.Decoded{Key: &api.RecordSchema{}}
	result := must(summarize(query("v", "key header:site count", 0), list))
	want := `key,site,field:count,field,count,min,max,mean,sum,first,last
,,,v,1,2,2,2,2,2,2
"",,,v,1,4,4,4,4,4,4
'=1+1,Köln,a,v,1,-1.5,-1.5,-1.5,-1.5,-1.5,-1.5
m1,,,v,1,5,5,5,5,5,5
base64:/w==,,7,v,1,3,3,3,3,3,3
`
	if got := csvOf(result); got != want {
		t.Errorf("the CSV is\n%s", got)
	}
	var file bytes.Buffer
	var parsed struct {
		Rows []struct {
			Key *string
			Min float64
		}
	}
	if err := errors.Join(result.WriteJSON(&file), json.Unmarshal(file.Bytes(), &parsed)); err != nil || len(parsed.Rows) != 5 || parsed.Rows[2].Min != -1.5 {
		t.Fatalf("%v in %s", err, &file)
	}
	var cells [][]*string
	_ = result.SendCells(func(rows [][]*string) error { cells = rows; return nil })
	for i, key := range []string{"null", "", "=1+1", "m1", "base64:/w=="} {
		if inJSON, inCells := *cmp.Or(parsed.Rows[i].Key, new("null")), *cmp.Or(cells[i][0], new("null")); inJSON != key || inCells != key {
			t.Errorf("the key %q is %q in JSON and %q in cells", key, inJSON, inCells)
		}
	}
}

func TestTimeFromAField(t *testing.T) {
	q := query("v", "", time.Hour)
	q.TimeField, q.TimeParser = must(recordfmt.ParseField("at")), must(timefield.New(timefield.Options{}))
	q.Period.To = time.Date(2026, 1, 1, 1, 30, 0, 0, time.UTC).UnixMilli()
	result := must(summarize(q, valued(`{"at":"2026-01-01T01:20:00Z","v":1}`, `{"at":1767229200,"v":2}`, `{"at":"2026-01-01T01:30:00Z","v":4}`, `{"v":8}`)))
	if got := csvOf(result); !strings.HasSuffix(got, "last\n2026-01-01T01:00:00Z,2026-01-01T02:00:00Z,v,2,1,2,1.5,3,2,1\n") {
		t.Errorf("the CSV is\n%s", got)
	}
	if notes := strings.Join(result.Report.Notes, "\n"); !strings.Contains(notes, "1 record: there is no valid time") || !strings.Contains(notes, "ends within an interval") {
		t.Errorf("the notes are %s", notes)
	}
}

func TestMemoryIsBoundedAndShared(t *testing.T) {
	if size := unsafe.Sizeof(row{}); size+8 > rowBytes {
		t.Errorf("a row has %d bytes", size)
	}
	memory := NewMemory(limits.SummaryBytes(64 << 20))
	fill := func(b *Builder, hours int64) (err error) {
		r := records.Record{Value: []byte("0.30000000000000004")}
		for i := int64(0); i < hours*10_000 && err == nil; i++ {
			r.Key, r.Timestamp = strconv.AppendInt(append(r.Key[:0], "0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d"...), i%10_000, 10), i/10_000*3_600_000
			err = b.Add(&r, true)
		}
		return err
	}
	first, second := NewBuilder(query("", "key", time.Hour), memory), NewBuilder(query("", "key", time.Hour), memory)
	if err := fill(first, 25); err != nil {
		t.Fatalf("a long day of 10,000 keys: %v", err)
	}
	if err := fill(second, 2); !errors.Is(err, ErrBusy) {
		t.Errorf("a second summary gets %v", err)
	}
	second.Close()
	if err := fill(first, 28); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "choose a longer interval") {
		t.Errorf("a longer period gets %v", err)
	}
	first.Close()
	if used := memory.used.Load(); used != 0 {
		t.Errorf("%d bytes stay in use", used)
	}
}

func FuzzNumber(f *testing.F) {
	for _, seed := range []string{"0", "-1.50", "1e-400", "+.5E+3", "9223372036854775807", "1.e", "--1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, why := parseNumber(text)
		if why != accepted {
			return
		}
		if printed := n.appendTo(nil); !json.Valid(printed) || rational(string(printed)).Cmp(rational(text)) != 0 {
			t.Errorf("%s is printed as %s", text, printed)
		}
	})
}

// A number that a summary takes from a value is the one that encoding/json finds.
func FuzzDocument(f *testing.F) {
	for _, seed := range []string{`{"a":{"v":1}}`, `{"a":{"v":1,"v":2}}`, `{"a":{"v":NaN}}`, `[{"a":1}]`, `{"\u0061":{"v":"2"}}`} {
		f.Add([]byte(seed))
	}
	field := newFinder(must(recordfmt.ParseField("a.v")))
	f.Fuzz(func(t *testing.T, value []byte) {
		d, _ := parseDocument(value, new([membersMax]member))
		new(fieldNames).collect(d)
		_, text, why := field.number(d)
		var outer, inner map[string]json.RawMessage
		if why != accepted || json.Unmarshal([]byte(d.text), &outer) != nil {
			return
		}
		if err := json.Unmarshal(outer["a"], &inner); err != nil || len(inner["v"]) == 0 || (inner["v"][0] != '"' && inner["v"][0] != '{' && string(inner["v"]) != text) {
			t.Errorf("found %s in %s", text, value)
		}
	})
}
