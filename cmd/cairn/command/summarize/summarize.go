// Package summarize is `cairn summarize`. It turns flags into the parameters of a route, and prints
// the response. The node computes the summary, or for a backup the same code in this process.
package summarize

import (
	"context"
	"errors"
	"net/url"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/engine/format/recordfmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var area = cli.APIArea{Feature: "summaries", UsageCodes: []string{"invalid_request", "invalid_filter"}}

// parameters has the route's parameter for each flag that is passed on as it is.
var parameters = map[string]string{
	"field": "field", "by": "by", "every": "every", "day-start": "day_start", "from": "from_time", "to": "to_time",
	"time-zone": "time_zone", "time-field": "time_field", "time-format": "time_format", "where": "jq", "key": "key",
	"partition": "partition", "strict": "strict", "skip-unreadable": "skip_unreadable", "csv-decimal": "decimal",
	"schema": "schema", "schema-message": "schema_message",
}

// Command returns `cairn summarize`.
func Command(local Local) *cobra.Command {
	c := &cobra.Command{
		Use: "summarize TOPIC", Aliases: []string{"summarise"}, Short: "Compute the count, minimum, maximum, mean and sum of fields, by key and time",
		Long: "Print the count, minimum, maximum, mean, sum, first and last value of numeric fields, with one\n" +
			"row for each interval, group and field. The node reads every committed record of the period, also\n" +
			"those that arrived late, and decodes values that have a schema.\n\n" +
			"Records without a number are skipped, and standard error counts them by reason. Nothing is printed\n" +
			"unless the result is complete.\n\n" +
			"With --backup, the command reads a backup instead, and needs no node. It joins the runs of\n" +
			"scheduled backups, and fails if they lack records of the period.",
		Args: cobra.ExactArgs(1),
		Example: "  cairn summarize plant --field temp --by key\n" +
			"  cairn summarize plant --field temp --by key --every 1h --from 2026-12-22 --to 2026-12-23 --time-zone Europe/Vienna --csv\n" +
			"  cairn summarize plant --field parts --by field:line --every 8h --day-start 06:00 --from 7d\n" +
			"  cairn summarize plant --field temp --field motor.rpm --where '.state == \"running\"' --json\n" +
			"  cairn summarize plant --backup /mnt/usb/cairn --identity backup.key --field temp --every 1mo",
		RunE: local.run,
	}
	cli.AddHTTP(c)
	f := c.Flags()
	f.StringArray("field", nil, "field to summarize, such as temp or motors.0.rpm; repeat for more (default: the value itself is the number)")
	f.StringArray("fields", nil, "several fields with commas between them, such as temp,motor.rpm")
	f.StringArray("by", nil, "give each value of key, header:NAME or field:PATH its own rows; repeat to combine")
	f.String("every", "", "length of the intervals, such as 15m, 1h, 8h, 1d, 1w or 1mo (default: the whole period)")
	f.String("day-start", "", "time of day at which days and the first shift start, such as 06:00")
	f.String("from", "", "start of the period: a date, a time such as '2026-12-22 06:00', or an age such as 7d (default: the oldest record)")
	f.String("to", "", "end of the period, exclusive, in the same forms (default: the newest record)")
	cli.AliasFlag(c, "since", "from")
	cli.AliasFlag(c, "until", "to")
	cli.AddTimeZone(c, "the intervals, and of times without an offset")
	f.String("time-field", "", "take each record's time from this field instead of its timestamp; reads the whole topic")
	f.String("time-format", "", "format of --time-field, as in cairn produce (default: recognize it)")
	cli.AddFilters(c)
	cli.AliasFlag(c, "jq", "where")
	f.Int32SliceP("partition", "p", nil, "read only these partitions")
	cli.AddAssumedSchema(c)
	cli.AddUncommitted(c)
	f.Bool("skip-unreadable", false, "leave out records that are too large or cannot be decoded, instead of failing")
	f.Bool("strict", false, "fail instead of skipping a record or a field")
	f.Bool("csv", false, "print CSV for a spreadsheet")
	f.String("csv-decimal", "point", "decimal mark of --csv: point, or comma with semicolons between the cells")
	local.Backups.AddFlags(c)
	return c
}

func (l Local) run(c *cobra.Command, args []string) error {
	if zone := c.Flags().Lookup("time-zone"); zone.Value.String() == "" {
		zone.Changed = false // an empty zone is the default
	}
	query, err := queryOf(c)
	if err != nil {
		return err
	}
	backup, err := l.Backups.Open(c)
	if err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	var out *output
	if backup != nil {
		out, err = l.compute(ctx, c, backup, args[0], query)
	} else {
		out, err = fetchByKey(ctx, c, args[0], query)
	}
	switch {
	case ctx.Err() != nil:
		err = errors.New("interrupted: there is no result")
	case err == nil && out.report == nil:
		err = errors.New("the connection ended before the summary was complete")
	}
	cancel() // from here on, a signal ends the process, even if the output blocks
	out.progress.finish(err)
	if err != nil {
		return err
	}
	return out.print(c)
}

// fetchByKey is like fetch. Earlier releases have no wildcards, so a key that exists still stands for
// itself.
func fetchByKey(ctx context.Context, c *cobra.Command, topic string, query url.Values) (*output, error) {
	out, err := fetch(ctx, c, topic, query)
	text, key := cli.KeyOf(c)
	switch {
	case !key.IsFilter() || err != nil || out.report == nil:
		return out, err
	case out.report.MatchedRecords > 0:
		cli.Note(c, "--key %q was read as one exact key, because records have that key", text)
		return out, nil
	}
	out.progress.finish(nil)
	cli.Note(c, "--key %q was read as an MQTT filter", text)
	query.Del("key")
	query.Set("key_filter", text)
	return fetch(ctx, c, topic, query)
}

// fetch collects the node's response. The output is never nil.
func fetch(ctx context.Context, c *cobra.Command, topic string, query url.Values) (*output, error) {
	out := newOutput(c)
	_, err := cli.FetchAPI(c, area, func(node *client.Client, _ context.Context) (any, error) {
		return nil, withFlagNames(client.Stream(ctx, node, "/topics/"+url.PathEscape(topic)+"/summary/stream?"+query.Encode(), out.add))
	})
	return out, err
}

// queryOf returns the route's parameters. The node validates them.
func queryOf(c *cobra.Command) (url.Values, error) {
	f, query := c.Flags(), url.Values{}
	assumed, err := cli.AssumedSchemaOf(c)
	if err != nil {
		return nil, err
	}
	if assumed.Version > 0 {
		query.Set("schema_version", strconv.Itoa(int(assumed.Version)))
	}
	for name, parameter := range parameters {
		flag := f.Lookup(name)
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			query[parameter] = list.GetSlice()
		} else if flag.Changed {
			query.Set(parameter, flag.Value.String())
		}
	}
	lists, _ := f.GetStringArray("fields")
	for _, list := range lists {
		fields, err := recordfmt.ParseFields(list)
		if err != nil {
			return nil, cli.Usage("--fields %q: %w", list, err)
		}
		for _, field := range fields {
			query.Add("field", field.Name)
		}
	}
	if cli.Uncommitted(c) {
		query.Set("isolation", "read_uncommitted")
	}
	if err := setTimes(c, query); err != nil {
		return nil, err
	}
	csv, _ := f.GetBool("csv")
	switch asJSON := cli.NewPrinter(c).JSON; {
	case csv && asJSON:
		return nil, cli.Usage("--csv cannot be combined with --json")
	case csv:
		query.Set("format", "csv")
	case asJSON:
		query.Set("format", "jsonl")
	}
	return query, nil
}

// withFlagNames makes a problem with a parameter name the flag instead.
func withFlagNames(err error) error {
	problem, ok := errors.AsType[*api.Problem](err)
	if ok && problem.Code == "unreadable_record" {
		return errors.New(strings.Replace(err.Error(), "skip_unreadable=true", "--skip-unreadable", 1))
	}
	if !ok || problem.Code != "invalid_request" || len(problem.Details) == 0 {
		return err
	}
	detail := problem.Details[0]
	for name, parameter := range parameters {
		if strings.TrimPrefix(detail.Location, "query.") == parameter {
			return cli.Usage("--%s %s", name, detail.Message)
		}
	}
	return err
}
