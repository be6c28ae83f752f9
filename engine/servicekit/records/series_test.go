package records

import (
	"context"
	"math"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/kafka/batch"
)

func TestFieldNumber(t *testing.T) {
	const document = `{"t":-1.5e1,"s":" 21.5","on":true,"none":null,"nan":"NaN","huge":1e999,"a":[{"x":7}],"a.b":2,"*":3,"@this":4,"#":5,"größe":6,"o":{}}`
	for path, want := range map[string]float64{"t": -15, "s": 21.5, "on": 1, "a.0.x": 7, `a\.b`: 2, "*": 3, "@this": 4, "#": 5, "größe": 6} {
		f, err := ParseField(path)
		if got, ok := f.number([]byte(document)); err != nil || !ok || got != want {
			t.Errorf("%s is %v (%v, %v), want %v", path, got, ok, err, want)
		}
	}
	for _, path := range []string{"", "none", "nan", "huge", "o", "a", "a.#", "a.1.x", "?", "missing", "a|0|x", "[t]"} {
		f, _ := ParseField(path)
		if got, ok := f.number([]byte(document)); ok {
			t.Errorf("%q is %v, want no number", path, got)
		}
	}
	if got, ok := (Field{}).number([]byte("21.5\r\n")); !ok || got != 21.5 {
		t.Errorf("a plain number is %v, %v", got, ok)
	}
	if _, err := ParseField(`a\`); err == nil {
		t.Error("a trailing backslash is accepted")
	}
}

func TestAnyFieldOfAnyValueIsFiniteOrMissing(t *testing.T) {
	text := rapid.StringOf(rapid.RuneFrom([]rune(`a0.\{}[]":,#@*|!-e9 `)))
	rapid.Check(t, func(t *rapid.T) {
		f, _ := ParseField(text.Draw(t, "path"))
		if v, ok := f.number([]byte(text.Draw(t, "value"))); ok && (math.IsNaN(v) || math.IsInf(v, 0)) {
			t.Fatal(v)
		}
	})
}

func TestSeriesSummarizesEveryValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Float64(), 1, 60).Draw(t, "values")
		log, times := fakeLog{}, make([]int64, len(values))
		for i, v := range values {
			times[i] = rapid.Int64Range(-1, 1<<42).Draw(t, "timestamp")
			log.add(batch.None, Record{Offset: int64(i), Timestamp: times[i], Value: strconv.AppendFloat(nil, v, 'g', -1, 64)})
		}
		q := SeriesQuery{Fields: []Field{{}}, Ranges: []Range{{0, 0, int64(len(values))}}, Points: rapid.IntRange(2, 70).Draw(t, "points"), Budget: unlimited}
		s, err := readerOf(log).Series(context.Background(), q)
		if err != nil || s.Sampled || len(s.Fields[0].Points) > q.Points || q.Points >= len(values) && s.Fields[0].IntervalMillis != 1 {
			t.Fatalf("%+v: %v", s, err)
		}
		total := 0
		for i, p := range s.Fields[0].Points {
			var own []float64
			for j, at := range times {
				if at >= p.Timestamp && (i == len(s.Fields[0].Points)-1 || at < s.Fields[0].Points[i+1].Timestamp) {
					own = append(own, values[j])
				}
			}
			mean := 0.0
			for _, v := range own {
				mean += v / float64(len(own))
			}
			tolerance := max(math.Abs(p.Min), math.Abs(p.Max))*1e-9 + 1e-300
			if total += len(own); int(p.Count) != len(own) || p.Min != slices.Min(own) || p.Max != slices.Max(own) ||
				!math.IsInf(mean, 0) && math.Abs(p.Mean-mean) > tolerance {
				t.Fatalf("%+v does not summarize %v", p, own)
			}
		}
		if total != len(values) {
			t.Fatalf("%d of %d values", total, len(values))
		}
	})
}

func TestSampledSeriesCoversTheWholeRange(t *testing.T) {
	const count = 20_000
	log := fakeLog{}
	for base := int64(0); base < count; base += 100 {
		records := make([]Record, 100)
		for i := range records {
			records[i] = Record{Offset: base + int64(i), Timestamp: base + int64(i), Value: []byte("1")}
		}
		log.add(batch.None, records...)
	}
	s, err := readerOf(log).Series(t.Context(), SeriesQuery{Fields: []Field{{}}, Ranges: []Range{{0, 0, count}}, Points: 500, Budget: Budget{count / 4 * recordOverhead, time.Hour}})
	if err != nil || !s.Sampled || s.ScannedRecords > count/3 {
		t.Fatalf("sampled=%v after %d records: %v", s.Sampled, s.ScannedRecords, err)
	}
	previous := int64(0)
	for _, p := range append(s.Fields[0].Points, Point{Timestamp: count}) {
		if p.Timestamp-previous > count/4 {
			t.Errorf("no point between %d and %d", previous, p.Timestamp)
		}
		previous = p.Timestamp
	}
}

func TestExactSeriesReadsAPeriodOfAFileSortedBySensorInTurns(t *testing.T) {
	const sensors, readings = 7, 3000
	log := numberedLog(sensors*readings, 700, func(offset int64) int64 { return offset % readings })
	period := Selection{FromTime: new(int64(10)), ToTime: new(int64(30))}
	q := SeriesQuery{
		Ranges: []Range{{0, 0, sensors * readings}}, Fields: []Field{{}}, Filter: Filter{Where: period.IncludesTime},
		Points: 100, Budget: Budget{readings * recordOverhead, time.Hour},
	}
	turns := 0
	use := func(f func(*Reader) error) error { turns++; return f(readerOf(log)) }
	if _, ok, err := ExactSeries(t.Context(), q, 0, use); ok || err != nil || turns != 1 {
		t.Fatalf("without time, ok=%v after %d turns: %v", ok, turns, err)
	}
	s, ok, err := ExactSeries(t.Context(), q, time.Hour, use)
	if !ok || err != nil || turns < sensors || s.ScannedRecords != sensors*readings {
		t.Fatalf("ok=%v after %d turns and %d records: %v", ok, turns, s.ScannedRecords, err)
	}
	if points := s.Fields[0].Points; len(points) != 20 || slices.ContainsFunc(points, func(p Point) bool { return p.Count != sensors }) {
		t.Errorf("the points are %+v", points)
	}
}
