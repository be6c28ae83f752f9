package logwriter

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestALineIsWrittenBeforeWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		if _, _ = New(&out).Write([]byte("line\n")); out.String() != "line\n" {
			t.Fatalf("wrote %q", out.String())
		}
	})
}

func TestABlockedDestinationDelaysOneLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		w, began, line := New(out), time.Now(), strings.Repeat("x", 1023)+"\n"
		kept := 1 + queuedBytesMax/len(line)
		for range kept + 7 {
			_, _ = w.Write([]byte(line))
		}
		if took := time.Since(began); took != waitMax || w.Flush() {
			t.Errorf("logging took %v, or Flush succeeded", took)
		}
		go func() { w.Flush(); _ = out.Close() }()
		all, _ := io.ReadAll(in)
		if rest, ok := strings.CutPrefix(string(all), strings.Repeat(line, kept)); !ok || !strings.HasSuffix(rest, " lines=7\n") {
			t.Errorf("%d bytes, ending in %.200q", len(all), rest)
		}
	})
}
