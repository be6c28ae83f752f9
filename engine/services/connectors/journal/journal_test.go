package journal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/base/limits"
)

func binaryField(name, value string) string {
	return name + "\n" + string(binary.LittleEndian.AppendUint64(nil, uint64(len(value)))) + value + "\n"
}

const sample = "__CURSOR=c1\n__REALTIME_TIMESTAMP=1773475201123456\n_BOOT_ID=b\n_UID=0\nPRIORITY=4\nSYSLOG_FACILITY=3\n_COMM=pump\n_PID=7\n" +
	"MESSAGE=a=b\n_SYSTEMD_UNIT=pump.service\nVALVE=3\n_HOSTNAME=oven\n\n"

func parse(t testing.TB, text string) *entry {
	e, err := readEntry(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		t.Fatal(err)
	}
	return &e
}

func TestFieldsBecomeHeaders(t *testing.T) {
	list := converter{[]byte("local"), []string{"_BOOT_ID"}}.records(parse(t, sample))
	const want = `[{{1773475201123 oven a=b [{journal._BOOT_ID b} {severity warning} {facility daemon} {pid 7} {unit pump.service} {journal.VALVE 3} {host oven} {app pump}]} c1}]`
	r := list[0]
	if got := fmt.Sprintf("[{{%d %s %s %s} %s}]", r.Timestamp, r.Key, r.Value, r.Headers, r.after.Cursor); got != want || len(list) != 1 {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestOversizedEntries(t *testing.T) {
	huge := strings.Repeat("x", limits.JournalMessageBytes+5)
	for _, message := range []string{"MESSAGE=" + huge + "\n", binaryField("MESSAGE", huge)} {
		e := parse(t, "__CURSOR=c\n"+message+binaryField("COREDUMP", huge)+strings.Repeat("MANY=1\n", 1000)+"PRIORITY=3\n\n")
		var joined []byte
		list := converter{host: []byte("local")}.records(e)
		for i, r := range list {
			joined = append(joined, r.Value...)
			tail := fmt.Sprintf("%s", r.Headers[limits.LogFieldsMax:])
			if want := fmt.Sprintf("[{severity err} {host local} {truncated %d} {part %d}]", len(huge), i+1); tail != want || r.after.Parts != (i+1)%len(list) {
				t.Fatalf("part %d has the headers %s and the position %v", i+1, tail, r.after)
			}
		}
		if string(joined) != huge[:limits.JournalMessageBytes] {
			t.Errorf("the parts have %d bytes", len(joined))
		}
	}
}

func TestAnyMessageIsReadAsWrittenOrNotAtAll(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		message := rapid.SliceOfN(rapid.SampledFrom([]byte("a=\n\x00\xff")), 0, 60).Draw(t, "message")
		text := "MESSAGE=" + string(message) + "\n"
		if bytes.Contains(message, []byte("\n")) || rapid.Bool().Draw(t, "binary") {
			text = binaryField("MESSAGE", string(message))
		}
		text = "__CURSOR=c\n" + text + "\n"
		if e, err := readEntry(bufio.NewReaderSize(strings.NewReader(text), 16)); err != nil || !bytes.Equal(e.message, message) {
			t.Fatalf("got %q, %v", e.message, err)
		}
		cut := text[:rapid.IntRange(1, len(text)-1).Draw(t, "cut")]
		if _, err := readEntry(bufio.NewReaderSize(strings.NewReader(cut), 16)); err != io.ErrUnexpectedEOF {
			t.Fatalf("an incomplete entry gives %v", err)
		}
	})
}

func FuzzJournalExport(f *testing.F) {
	f.Add(sample + binaryField("MESSAGE", "a\nb") + "PRIORITY=-1\n\n")
	f.Fuzz(func(t *testing.T, text string) {
		for r := bufio.NewReaderSize(strings.NewReader(text), 32); ; {
			e, err := readEntry(r)
			if err != nil {
				return
			}
			if list := (converter{trusted: []string{"*"}}).records(&e); list[0].Value == nil || !strings.Contains(text, string(list[0].Value)) {
				t.Fatalf("the value %q is not in the input", list[0].Value)
			}
		}
	})
}
