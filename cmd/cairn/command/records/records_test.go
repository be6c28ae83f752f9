package records

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
)

func TestFormatEscapesOnATerminal(t *testing.T) {
	var out strings.Builder
	p, err := newRecordPrinter(cli.Printer{W: &out, Terminal: true}, `%k %v %h{%k=%v}\n`, false)
	if err != nil {
		t.Fatal(err)
	}
	p.print(nil, &kgo.Record{Key: []byte("\x1b[2J"), Value: []byte("\xff"), Headers: []kgo.RecordHeader{{Key: "\a", Value: []byte("\r")}}})
	if p.flush(); out.String() != `\x1b[2J \xff \x07=\x0d`+"\n" {
		t.Errorf("%q", out.String())
	}
}

// What feeds a log into a topic outlasts any outage; a command whose input has ended does not wait
// for ever.
func TestProduceLimit(t *testing.T) {
	for _, c := range []struct {
		streams, ended bool
		want           time.Duration
	}{{true, false, 0}, {true, true, time.Minute}, {false, false, time.Minute}, {false, true, time.Minute}} {
		if got := (&producer{timeout: time.Minute, streams: c.streams, ended: c.ended}).limit(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// A group that is busy or unreachable ends no consumer; one that refuses it does.
func TestRejoins(t *testing.T) {
	for err, want := range map[error]bool{
		kerr.CoordinatorNotAvailable: true, kerr.UnknownMemberID: true, io.EOF: true, kerr.GroupMaxSizeReached: false, kerr.InvalidGroupID: false,
	} {
		if got := rejoins(fmt.Errorf("poll: %w", &kgo.ErrGroupSession{Err: err})); got != want {
			t.Errorf("%v: %v", err, got)
		}
	}
	if rejoins(kerr.CoordinatorNotAvailable) {
		t.Error("an error that is not the group's")
	}
}
