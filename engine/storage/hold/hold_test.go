package hold

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
)

func put(t testing.TB, table *Table, path string, czxid int64, data []byte) *Table {
	t.Helper()
	c := catalog.Change{Path: path, Czxid: czxid, Data: data}
	if data == nil {
		c.Kind = catalog.Deleted
	}
	next, err := table.Apply(catalog.Batch{Changes: []catalog.Change{c}})
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func TestSelector(t *testing.T) {
	m, err := Selector{Topics: []string{"z", "a.b", "log1"}, Patterns: []string{"x|xy", "log.*?", "__.*"}, Exclude: []string{".*1"}}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	for topic, want := range map[string]bool{
		"z": true, "a.b": true, "axb": false, "x": true, "xy": true, "xyz": false, "logs": true, "syslog": false, "log1": false,
		"__own": true, catalog.GroupOffsetsTopic: false,
	} {
		if m.Matches(topic) != want {
			t.Errorf("%s: got %v", topic, !want)
		}
	}
	if _, err := (Selector{Exclude: []string{"a)|(b"}}).Compile(); err == nil || !strings.Contains(err.Error(), `"a)|(b"`) {
		t.Errorf("an invalid pattern gives %v", err)
	}
}

func TestTable(t *testing.T) {
	p, other := Partition{TopicID: [16]byte{1}, Index: 3}, Partition{TopicID: [16]byte{2}, Index: 3}
	var table *Table
	expect := func(when, topic string, p Partition, want int64) {
		t.Helper()
		if got := table.Unsent(topic, p); got != want {
			t.Errorf("%s: held from %d, want %d", when, got, want)
		}
	}
	expect("without holds", "t", p, Free)
	for i, name := range []string{"..", "a/b"} {
		table = put(t, table, SelectorPath(name), int64(i+1), []byte{}) // as OpEnsure creates it
		table = put(t, table, SelectorPath(name), int64(i+1), Selector{Topics: []string{"t"}}.Encode())
		expect("with a new hold", "t", p, 0)
		table = put(t, table, PositionsPath(name), 9, Positions{{Partition: p, Offset: int64(10 - i)}}.Encode(int64(i+1)))
	}
	expect("with two holds", "t", p, 9)
	expect("for a recreated topic", "t", other, 0)
	expect("for another topic", "u", other, Free)
	table = put(t, table, SelectorPath("a/b"), 0, nil)
	expect("after a deletion", "t", p, 10)
	table = put(t, table, SelectorPath("a/b"), 5, Selector{Topics: []string{"t"}}.Encode())
	expect("with the positions of an earlier hold", "t", p, 0)
	table, err := table.Apply(catalog.Batch{Changes: []catalog.Change{{Path: SelectorPath("new"), Data: []byte("{")}}})
	if expect("with an unreadable selector", "u", other, 0); err == nil {
		t.Error("an unreadable selector is not reported")
	}
	if table, _ = table.Apply(catalog.Batch{Reset: true}); table != nil {
		t.Error("a reset keeps something")
	}
}

// Three replicas delete records on their own, and any of them may lead. The connector reads, stores
// its position late, and resumes. Every record is either delivered or counted as lost, exactly.
func TestEveryRecordIsDeliveredOrCounted(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		before := []int64{0} // by offset, the number of records before it
		for range 400 {
			before = append(before, before[len(before)-1]+int64(min(random.IntN(3), 1)))
		}
		end := int64(len(before) - 1)
		table := put(t, nil, SelectorPath("up"), 1, Selector{Topics: []string{"t"}}.Encode())
		at, starts := Position{Offset: Unseen}, [3]int64{}
		var delivered, lost int64
		for at.Offset < end {
			node := int32(random.IntN(3))
			stored, start := table.Named("up").Positions.Of(at.Partition), starts[node]
			switch random.IntN(5) {
			case 0:
				to := min(start+random.Int64N(30), end)
				marks, _ := table.MarksOf(node)
				marks = table.Prune(marks, func(Partition) int64 { return start })
				if m := Anchor(stored, table.Marks(1, at.Partition), start, to); m.Offset < to {
					m = m.Skip(start)
					m.Hold, m.Offset, m.Records = 1, to, m.Records+before[to]-before[m.Offset]
					marks = append(marks, m)
				}
				table = put(t, table, MarksPath(node), 9, EncodeMarks(marks))
				if random.IntN(4) > 0 { // otherwise the node crashes between the mark and the deletion
					starts[node] = to
				}
				if len(marks) > 12 {
					t.Fatalf("seed %d: %d marks for one partition", seed, len(marks))
				}
			case 1:
				if at.Offset != Unseen {
					table = put(t, table, PositionsPath("up"), 9, Positions{at}.Encode(1))
				}
			default:
				var loss Loss
				if at.Offset < start {
					if at, loss = Resume(at, Anchor(at, table.Marks(1, at.Partition), start, start).Skip(start)); !loss.Exact {
						t.Fatalf("seed %d: an inexact loss at %+v", seed, at)
					}
				}
				next := min(at.Offset+random.Int64N(8), end)
				read := before[next] - before[at.Offset]
				at.Offset, at.Records, delivered, lost = next, at.Records+read, delivered+read, lost+loss.Records
			}
		}
		if delivered+lost != before[end] {
			t.Fatalf("seed %d: %d delivered and %d lost, of %d", seed, delivered, lost, before[end])
		}
	}
}

func TestALossWithoutAMarkIsAnUpperBound(t *testing.T) {
	at := Position{Offset: 10, Records: 4}
	marks := []Mark{{Offset: 20, Records: 9}, {Offset: 90, Records: 50}}
	next, loss := Resume(at, Anchor(at, marks, 30, 30).Skip(30))
	if next != (Position{Offset: 30, Records: 19}) || loss != (Loss{Records: 15}) {
		t.Errorf("resumes at %+v with %+v", next, loss)
	}
	if _, loss = Resume(at, Mark{Offset: 12, Records: 100}); loss != (Loss{Records: 2}) {
		t.Errorf("a mark of another count gives %+v", loss)
	}
	if loss = ResumeDeleted(at, marks[:1]); loss != (Loss{Records: 5, Deleted: true}) {
		t.Errorf("a deletion that was not counted gives %+v", loss)
	}
}

func TestMarksAreLimited(t *testing.T) {
	table := put(t, nil, SelectorPath("up"), 1, Selector{}.Encode())
	var marks []Mark
	for i := range limits.HoldMarksMax + 5 {
		marks = append(marks, Mark{Partition: Partition{Index: int32(i)}, Hold: 1, Unseen: true, Deleted: "t"})
	}
	if kept := table.Prune(marks, func(Partition) int64 { return -1 }); !slices.Equal(kept, marks[5:]) {
		t.Errorf("kept %d marks, from %+v on", len(kept), kept[0])
	}
}

func FuzzApply(f *testing.F) {
	f.Add(Selector{Patterns: []string{"t.*"}}.Encode())
	f.Add(Positions{{Offset: 4, Records: 2, Planned: 9}}.Encode(1))
	f.Add(EncodeMarks([]Mark{{Hold: 1, Offset: 4, Inexact: true}, {Hold: 1, Unseen: true, Deleted: "t"}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		table, _ := (*Table)(nil).Apply(catalog.Batch{Changes: []catalog.Change{
			{Path: SelectorPath("up"), Data: data, Czxid: 1}, {Path: PositionsPath("up"), Data: data}, {Path: MarksPath(1), Data: data},
		}})
		table.Floor("t", Partition{}, 3)
		marks, _ := table.MarksOf(1)
		if again, err := decodeMarks(EncodeMarks(marks)); err != nil || !slices.Equal(again, marks) {
			t.Errorf("%v became %v: %v", marks, again, err)
		}
	})
}

func TestPruneKeepsTheMarksThatAConnectorCanStillReach(t *testing.T) {
	table := put(t, nil, SelectorPath("up"), 1, Selector{Topics: []string{"t"}}.Encode())
	table = put(t, table, PositionsPath("up"), 2, Positions{{Offset: 5}}.Encode(1))
	at := func(offset int64) Mark { return Mark{Hold: 1, Offset: offset} }
	deleted, unread := Mark{Hold: 1, Offset: 5, Deleted: "t"}, Mark{Partition: Partition{Index: 1}, Hold: 1, Unseen: true}
	many := slices.Repeat([]Mark{at(9)}, limits.HoldMarksMax+1)
	for name, c := range map[string]struct {
		start       int64
		marks, want []Mark
	}{
		"of a deleted hold":      {0, []Mark{{Hold: 2, Offset: 9}}, nil},
		"of a dropped partition": {0, []Mark{{Partition: Partition{Index: 1}, Hold: 1, Offset: 9}}, nil},
		"of an unread partition": {0, []Mark{unread}, []Mark{unread}},
		"delivered":              {0, []Mark{at(5), at(6), at(7)}, []Mark{at(6), at(7)}},
		"below the log start":    {8, []Mark{at(6), at(7), at(8)}, []Mark{at(7), at(8)}},
		"without a log":          {-1, []Mark{at(6), at(7)}, []Mark{at(7)}},
		"of a deleted topic":     {-1, []Mark{at(6), deleted}, []Mark{deleted}},
		"too many":               {0, many, many[1:]},
	} {
		if got := table.Prune(c.marks, func(Partition) int64 { return c.start }); !slices.Equal(got, c.want) {
			t.Errorf("%s: %d marks are kept, beginning with %v", name, len(got), got[:min(len(got), 3)])
		}
	}
	if held, other := table.Floor("t", Partition{}, 8), table.Floor("u", Partition{}, 8); held != 5 || other != Free {
		t.Errorf("retention may delete below %d, and below %d in another topic", held, other)
	}
}
