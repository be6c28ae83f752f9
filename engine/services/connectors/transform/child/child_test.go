package child

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"cairn/engine/services/connectors/transform/steps"
)

const testMemory = 96 << 20

// collector is a Handler that keeps everything.
type collector struct {
	outputs []steps.Record
	reasons []string
	infer   func(steps.Call) ([]byte, error)
}

func (c *collector) Output(r steps.Record) error {
	c.outputs = append(c.outputs, r)
	return nil
}

func (c *collector) DeadLetter(d steps.DeadLetter) error {
	c.reasons = append(c.reasons, d.Reason)
	return nil
}

func (c *collector) Infer(call steps.Call) ([]byte, error) { return c.infer(call) }

func start(t *testing.T, text string) *Process {
	t.Helper()
	p, err := Start(t.Context(), testMemory, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	if err := p.Define(text, "in"); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestLazyChildRunsOnlyFromStartToClose(t *testing.T) {
	launcher, failure := Launcher{Bytes: testMemory}, errors.New("the request has failed")
	if err := launcher.Lazy(t.Context()).Close(failure); err != failure {
		t.Errorf("without a child: %v", err)
	}
	lazy := launcher.Lazy(t.Context())
	p, err := lazy.Start()
	if err == nil {
		err = p.Define(steps.JQ("."), "in")
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := lazy.Close(failure); err != failure || p.cmd.ProcessState == nil {
		t.Errorf("error %v, state %v", err, p.cmd.ProcessState)
	}
}

func TestRecordsCrossUnchanged(t *testing.T) {
	p, got := start(t, steps.JQ(".")), &collector{}
	want := []steps.Record{
		{Key: []byte{}, Value: []byte(`{"a":1}`), Time: -1, Offset: 1 << 40, Headers: []steps.Header{{Key: "null"}, {Key: "", Value: []byte{}}}},
		{Key: []byte{0xff, 0}, Time: 7, Offset: 1<<40 + 1},
		{Value: fmt.Appendf(nil, `{"a":%q}`, strings.Repeat("x", 3*pipeBufferBytes)), Offset: 1<<40 + 2},
	}
	for i := range want {
		p.Add(&want[i])
	}
	p.Add(&steps.Record{Value: []byte("not JSON")})
	if _, err := p.Process(0, got); err != nil || !reflect.DeepEqual(got.outputs, want) || len(got.reasons) != 1 {
		t.Errorf("got %.20v and the dead letters %q (%v)", got.outputs, got.reasons, err)
	}
	if _, refused := errors.AsType[Refusal](p.Define(steps.JQ("select("), "in")); !refused {
		t.Error("an invalid expression is not refused")
	}
}

func TestStateMovesToAnotherChild(t *testing.T) {
	const text = "[[step]]\ntype = 'window'\nsize = '1m'\n[[step]]\ntype = 'jq'\nexpr = '[$partition, .count]'"
	first, second, got := start(t, text), start(t, text), &collector{}
	for _, partition := range []int32{3, 300, 300} {
		first.Add(&steps.Record{Key: []byte("k"), Value: []byte("{}")})
		if outcome, err := first.Process(partition, got); err != nil || !outcome.Waiting {
			t.Fatal(outcome, err)
		}
	}
	err := first.Changes(func(partition int32, key, value []byte) error {
		second.Restore(partition, key, value)
		return nil
	})
	if _, flushErr := second.Flush(300, got); err != nil || flushErr != nil || len(got.outputs) != 1 || string(got.outputs[0].Value) != "[300,2]" {
		t.Errorf("got %s (%v, %v)", fmt.Sprint(got.outputs), err, flushErr)
	}
}

func TestInferenceGoesThroughTheNode(t *testing.T) {
	p, outage := start(t, "[[step]]\ntype = 'inference'\nurl = 'http://server.invalid/v2/models/m/infer'\nfields = ['a']\nbatch = 1"), errors.New("down")
	got := &collector{infer: func(call steps.Call) ([]byte, error) {
		switch {
		case bytes.Contains(call.Body, []byte("[1]")):
			return []byte(`{"outputs":[{"name":"y","shape":[1],"data":[5]}]}`), nil
		case bytes.Contains(call.Body, []byte("[2]")):
			return nil, &steps.Rejection{Reason: "no twos"}
		}
		return nil, outage
	}}
	p.Add(&steps.Record{Value: []byte(`{"a":1}`)})
	p.Add(&steps.Record{Value: []byte(`{"a":2}`)})
	if _, err := p.Process(0, got); err != nil || len(got.outputs) != 1 || !bytes.Contains(got.outputs[0].Value, []byte(`"y":5`)) || !strings.Contains(fmt.Sprint(got.reasons), "no twos") {
		t.Fatalf("got %v and the dead letters %q (%v)", got.outputs, got.reasons, err)
	}
	p.Add(&steps.Record{Value: []byte(`{"a":3}`)})
	if _, err := p.Process(0, got); !errors.Is(err, outage) {
		t.Errorf("an outage gives %v", err)
	}
}

func TestCrashesAreExplained(t *testing.T) {
	if testing.Short() {
		t.Skip("an endless loop takes a second")
	}
	for expr, want := range map[string]string{`last(repeat(1))`: "CPU time", `"x" * 400000000 | length`: "96 MiB of memory", ".": "signal: killed"} {
		if raceEnabled && strings.Contains(want, "memory") {
			continue
		}
		p := start(t, steps.JQ("if $offset == 7 then "+expr+" else . end"))
		if expr == "." {
			_ = syscall.Kill(p.PID(), syscall.SIGKILL)
		}
		for offset := range int64(9) {
			p.Add(&steps.Record{Value: []byte("{}"), Offset: offset})
		}
		_, err := p.Process(0, &collector{})
		crash, ok := errors.AsType[*Crash](err)
		if !ok || !strings.Contains(crash.Reason, want) || crash.Killed != (expr == ".") || crash.Located != (want == "CPU time") || crash.Located && crash.Offset != 7 {
			t.Fatalf("%s: got %#v, want a crash with %q", expr, err, want)
		}
	}
}

// A record is named only if it has used a whole limit itself, and no request runs for much over two.
func TestBudget(t *testing.T) {
	const limit = 20 // in observations
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		b, now, exceeded, cause := budget{limit: limit, offset: -1}, time.Duration(0), false, int64(0)
		for record := int64(0); !exceeded; record++ {
			offset, length := record, []int{1, 1, 2, 4, 10, limit, 1000}[random.IntN(7)]
			if random.IntN(5) == 0 {
				offset = -1 // another type of step
			}
			began := now
			for i := 0; i < length && !exceeded; i++ {
				now++
				exceeded, cause = b.observe(now, offset)
			}
			if endless := offset >= 0 && length > limit; exceeded && (now <= limit || now > 2*limit+2 || cause >= 0 && (cause != offset || !endless) || endless && began < limit/2 && cause < 0) {
				t.Fatalf("seed %d: record %d runs from %d for %d; the request ends at %d with the cause %d", seed, offset, began, length, now, cause)
			}
		}
	}
}

func TestCancellationIsNoCrash(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	p, err := Start(ctx, testMemory, false)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for cancel(); err == nil; {
		err = p.Define(steps.JQ("."), "in")
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// The node must survive whatever a child sends, and read back every record that it can decode.
func FuzzRecord(f *testing.F) {
	f.Add([]byte(fields{}.record(&steps.Record{Topic: "t", Key: []byte{}, Value: []byte("v"), Headers: []steps.Header{{Key: "h"}}})))
	f.Add([]byte(fields{}.string("").int(0).int(0).bytes(nil).bytes(nil).int(1 << 60)))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := message{rest: data}
		first := m.record()
		if m.err != nil {
			return
		}
		again := message{rest: fields{}.record(&first)}
		if second := again.record(); again.err != nil || len(again.rest) != 0 || !reflect.DeepEqual(first, second) {
			t.Errorf("%v becomes %v (%v)", first, second, again.err)
		}
	})
}
