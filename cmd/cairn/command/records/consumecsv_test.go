package records

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
)

func TestAStreamNamesFieldsWithoutAColumn(t *testing.T) {
	var out, errs strings.Builder
	c := &cobra.Command{}
	c.SetErr(&errs)
	p := addCSVFlags(c)
	p.enabled = true
	if _, err := p.open(cli.Printer{W: &out}, []string{"t"}, nil); err != nil {
		t.Fatal(err)
	}
	for _, poll := range [][]string{{`{"a":1}`, `{"b":2}`}, {`{"c":3,"d":null}`, `{"c":4}`}} {
		for _, value := range poll {
			p.write(&kgo.Record{Topic: "t", Timestamp: time.UnixMilli(0), Value: []byte(value)})
		}
		p.flush()
	}
	if got := out.String(); !strings.Contains(got, "headers,a,b\n") || !strings.HasSuffix(got, `"{""c"":4}",,,`+"\n") || strings.Count(got, "\n") != 5 {
		t.Errorf("the output is\n%s", got)
	}
	if got := errs.String(); !strings.Contains(got, `the field "c" first appears`) || strings.Count(got, "\n") != 1 {
		t.Errorf("the warnings are\n%s", got)
	}
}
