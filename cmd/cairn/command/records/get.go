package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/format/selection"
)

// getTimeout is how long one request of `cairn get` may take. The node gives up before that.
const getTimeout = time.Minute

// GetCommand returns `cairn get`.
func GetCommand(schemas cli.Schemas) *cobra.Command {
	c := &cobra.Command{
		Use: "get TOPIC KEY", Short: "Print the last record of a key, or its history",
		Long: "Look the key up in the index of a topic with cairn.key.index=true or cairn.append=conditional,\n" +
			"and print the value of its last committed record. The exit code is 1 if the key has no record,\n" +
			"or if a transaction that could hide one stays open for 10 s.",
		Args: cobra.ExactArgs(2),
		Example: "  cairn get accounts alice\n" +
			"  cairn get accounts alice --history --json\n" +
			"  cairn get accounts alice --at '2026-03-14 08:00'\n" +
			"  cairn get accounts alice --history --format '%o %h{%k=%v }%v\\n'",
	}
	cli.AddHTTP(c)
	f := c.Flags()
	history := f.Bool("history", false, "print all records of the key, oldest first")
	at := f.String("at", "", "ignore records with a later timestamp: an age such as 1h or 7d, or a time such as '2026-03-14 08:00'")
	cli.AddTimeZone(c, "the time in --at")
	partition := f.Int32P("partition", "p", 0, "search only this partition (default: all)")
	encoded := f.Bool("base64", false, "KEY is in base64, for a binary key")
	addDecodeFlags(c)
	format := f.StringP("format", "f", "", "layout of each record, as in cairn consume")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if err := cli.Exclusive(c, []string{"format", "json"}); err != nil {
			return err
		}
		g := &keyGetter{topic: args[0], query: url.Values{"key": {args[1]}, "base64": {strconv.FormatBool(*encoded)}}}
		if f.Changed("at") {
			p, err := cli.ParseBound(c, "at", *at, time.Now())
			if err != nil {
				return err
			}
			millis, isTime := p.Time()
			if !isTime {
				return cli.Usage("--at %q, want %s", *at, selection.TimeForms)
			}
			g.query.Set("at", strconv.FormatInt(millis, 10))
		}
		if f.Changed("partition") {
			g.query.Set("partition", strconv.Itoa(int(*partition)))
		}
		if g.printer, err = newRecordPrinter(cli.NewPrinter(c), *format, false); err != nil {
			return err
		}
		if g.node, err = cli.HTTPClientOf(c); err != nil {
			return err
		}
		if decodes(c) {
			if g.printer.decoder, err = newRecordDecoder(c, schemas, g.node, false); err != nil {
				return err
			}
		}
		if *history {
			err = g.printHistory(c.Context())
		} else {
			err = g.printLast(c.Context(), c.ErrOrStderr())
		}
		return errors.Join(err, g.printer.flush())
	}
	return c
}

// keyGetter prints the records of a key.
type keyGetter struct {
	node    *cli.HTTPClient
	topic   string
	query   url.Values
	printer *recordPrinter
}

func (g *keyGetter) printLast(ctx context.Context, errs io.Writer) error {
	var last api.KeyRecord
	if err := g.get(ctx, "/key", &last); err != nil {
		return err
	}
	r := &last.Record
	if len(last.OtherPartitions) > 0 {
		_, _ = fmt.Fprintf(errs, "Partitions %v also have this key. This is the record with the latest timestamp, from partition %d.\n", last.OtherPartitions, r.Partition)
	}
	if r.Value == nil && r.Unreadable == "" && g.printer.formatter == nil && !g.printer.out.JSON {
		return fmt.Errorf("the key was deleted by the tombstone at offset %d of %s-%d; --json prints that record", r.Offset, g.topic, r.Partition)
	}
	return g.print(r)
}

func (g *keyGetter) printHistory(ctx context.Context) error {
	g.query.Set("limit", "1000")
	for printed := 0; ; {
		var page api.KeyHistory
		if err := g.get(ctx, "/key/history", &page); err != nil {
			return err
		}
		for i := range page.Items {
			if err := g.print(&page.Items[i]); err != nil {
				return err
			}
		}
		switch printed += len(page.Items); {
		case page.Next != "":
			g.query.Set("after", page.Next)
		case printed > 0:
			return nil
		case g.query.Has("at"):
			return fmt.Errorf("topic %s has no record with the key %q at or before that time", g.topic, g.query.Get("key"))
		default:
			return fmt.Errorf("topic %s has no record with the key %q", g.topic, g.query.Get("key"))
		}
	}
}

func (g *keyGetter) print(r *api.Record) error {
	if r.Unreadable != "" {
		return fmt.Errorf("read %s-%d at offset %d: %s", g.topic, r.Partition, r.Offset, r.Unreadable)
	}
	record := &kgo.Record{
		Topic: g.topic, Partition: r.Partition, Offset: int64(r.Offset), Timestamp: time.UnixMilli(int64(r.TimestampMs)), Key: cli.BytesOf(r.Key), Value: cli.BytesOf(r.Value),
	}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(cli.BytesOf(&h.Key)), Value: cli.BytesOf(h.Value)})
	}
	return g.printer.print(&kgo.FetchPartition{Partition: r.Partition}, record)
}

func (g *keyGetter) get(ctx context.Context, route string, into any) error {
	area := cli.APIArea{Feature: "key indexes", Timeout: getTimeout, ResponseBytesMax: math.MaxInt64}
	path := "/topics/" + url.PathEscape(g.topic) + route + "?" + g.query.Encode()
	return area.Call(ctx, g.node, http.MethodGet, path, nil, into)
}
