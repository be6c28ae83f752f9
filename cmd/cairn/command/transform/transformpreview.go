package transform

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/recordfile"
	"cairn/cmd/cairn/cli/recordinput"
	"cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/platform/plaintext"
)

// previewValuesMax keeps a request below the API's limit on the number of JSON values.
const previewValuesMax = limits.APIBodyValuesMax - 100

func transformTest() *cobra.Command {
	c := &cobra.Command{
		Use: "test [NAME] [--jq EXPRESSION | --steps FILE] [--file FILE | --from TOPIC]", Aliases: []string{"preview"}, Args: cobra.MaximumNArgs(1),
		Short: "Preview the output of steps on a file or on a topic's newest records",
		Long: "Run steps on the node, print the values that they would write, and store nothing. With NAME, that\n" +
			"transform's steps and input are the default. The state starts empty, and all windows close at the\n" +
			"end. A file is read as by `cairn produce --file`. The exit code is 1 if a record fails.\n" + stepsHint,
		Example: "  cairn transform test --from sensors --jq 'select(.temp > 80)'\n" +
			"  cairn transform test --steps minutes.toml --file readings.csv --key-field sensor",
	}
	addStepsFlags(c)
	c.Flags().String("from", "", "topic whose newest records are the input")
	limit := c.Flags().Int("limit", 0, fmt.Sprintf("number of records to read, at most %d (default: 100 of a topic, or as many as possible of a file)", limits.PreviewRecordsMax))
	var produce cobra.Command
	file := recordinput.AddRecordFlags(&produce)
	produce.Flags().Lookup("file").Usage = "file whose first records are the input, or - for standard input"
	for _, name := range append(recordinput.LayoutFlags(), "file", "key-field", "key-separator", "input-format", "time-field", "time-format", "time-zone") {
		c.Flags().AddFlag(produce.Flags().Lookup(name))
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkPreviewFlags(c, file, *limit, len(args) > 0); err != nil {
			return err
		}
		set, err := transformBody(c)
		if err != nil {
			return err
		}
		body := api.TransformDraft{Steps: textOrEmpty(set.Steps), JQ: textOrEmpty(set.JQ), From: textOrEmpty(set.From)}
		var lines []int
		if file.File != "" {
			body.Records, lines, err = readPreviewFile(c, file, *limit)
		} else if *limit > 0 {
			body.Limit = int32(*limit)
		}
		if err != nil {
			return err
		}
		if len(args) > 0 {
			body.Name = args[0]
		}
		var result api.TransformPreview
		if err := transformArea.Send(c, http.MethodPost, "/transform-previews", body, &result); err != nil {
			return fmt.Errorf("test the steps: %w", err)
		}
		return printPreview(c, &result, lines)
	}
	return c
}

func checkPreviewFlags(c *cobra.Command, file *recordinput.RecordFlags, limit int, named bool) error {
	steps, _ := c.Flags().GetString("steps") // the flag has that type
	switch changed := c.Flags().Changed; {
	case !named && !changed("jq") && !changed("key") && !changed("steps"):
		return cli.Usage("specify a transform's name, or steps with --jq or --steps")
	case !named && !changed("file") && !changed("from"):
		return cli.Usage("specify the input with --file or --from")
	case changed("limit") && (limit < 1 || limit > limits.PreviewRecordsMax):
		return cli.Usage("--limit %d, want 1 to %d", limit, limits.PreviewRecordsMax)
	case steps == "-" && file.File == "-":
		return cli.Usage("only one of --steps and --file can read standard input")
	case !changed("file") && (changed("key-field") || changed("key-separator") || changed("input-format") || changed("time-field")):
		return cli.Usage("--key-field, --key-separator, --input-format and --time-field require --file")
	}
	if err := cli.Exclusive(c, []string{"file", "from"}); err != nil {
		return err
	}
	return file.Parse(c, nil)
}

// readPreviewFile returns the first records of --file that fit into a preview, and their lines.
func readPreviewFile(c *cobra.Command, flags *recordinput.RecordFlags, limit int) (list []api.TransformInput, lines []int, err error) {
	in, err := recordinput.OpenInput(c, flags)
	if err != nil {
		return nil, nil, err
	}
	defer in.Close()
	errEnough := errors.New("enough records")
	list = []api.TransformInput{}
	size, values := 0, 0
	err = in.Each(nil, func(from recordfile.Record) error {
		r := flags.Record(from)
		out := api.TransformInput{Key: api.NewBytes(r.Key), Value: api.NewBytes(r.Value)}
		if from.Timestamp != nil {
			out.TimestampMs = new(api.Int64(*from.Timestamp))
		}
		for _, h := range r.Headers {
			out.Headers = append(out.Headers, api.TransformHeader{Key: h.Key, Value: api.NewBytes(h.Value)})
		}
		encoded, _ := json.Marshal(out) // it has only strings
		size, values = size+len(encoded), values+8+5*len(r.Headers)
		if len(list) == limits.PreviewRecordsMax || size > limits.PreviewBytesMax || values > previewValuesMax {
			cli.Note(c, "%s: a preview takes at most %d records and %d MiB, so it ends before line %d", in.Name, limits.PreviewRecordsMax, limits.PreviewBytesMax>>20, from.Line)
			return errEnough
		}
		if list, lines = append(list, out), append(lines, from.Line); len(list) == limit {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, nil, fmt.Errorf("%s: %w", in.Name, err)
	}
	return list, lines, nil
}

// printPreview writes the results to standard output, and the errors and a summary to standard
// error. lines has the line of each input record, if they came from a file.
func printPreview(c *cobra.Command, v *api.TransformPreview, lines []int) error {
	p := cli.NewPrinter(c)
	for i := range v.Records {
		if err := printPreviewOutput(p, &v.Records[i]); err != nil {
			return err
		}
	}
	for i := range v.Errors {
		e := &v.Errors[i]
		origin := fmt.Sprintf("partition %d, offset %d", e.Partition, e.Offset)
		if n := int64(e.Offset); n < 0 {
			origin = "at the end"
		} else if n < int64(len(lines)) {
			origin = fmt.Sprint("line ", lines[n])
		}
		cli.Note(c, "%s: %s", origin, cli.OneLine(e.Reason))
	}
	cli.Note(c, "read %s and would write %d; filtered: %d, late: %d, anomalies: %d", cli.Count(v.Read, "record"), len(v.Records), v.Filtered, v.Late, v.Anomalies)
	for _, w := range v.Warnings {
		cli.Note(c, "warning: %s", cli.OneLine(w.Text))
	}
	if v.Truncated {
		cli.Note(c, "the preview has ended early, because a record or the size of the output has exceeded a limit")
	}
	if len(v.Errors) > 0 {
		return fmt.Errorf("%s would go to the dead letter topic", cli.Count(len(v.Errors), "record"))
	}
	return nil
}

func printPreviewOutput(p cli.Printer, r *api.TransformOutput) error {
	if p.JSON {
		fields := map[string]any{"key": cli.BytesOf(r.Key), "value": cli.BytesOf(r.Value), "timestamp": int64(r.TimestampMs), "input_partition": r.Partition, "input_offset": int64(r.Offset)}
		var headers []map[string]any
		for _, h := range r.Headers {
			headers = append(headers, map[string]any{"key": h.Key, "value": cli.BytesOf(h.Value)})
		}
		if headers != nil {
			fields["headers"] = headers
		}
		if r.Topic != "" {
			fields["topic"] = r.Topic
		}
		return p.Object(fields)
	}
	prefix := ""
	if r.Topic != "" {
		prefix = plaintext.EscapeName(r.Topic) + ": "
	}
	_, err := fmt.Fprintf(p.W, "%s%s\n", prefix, p.Payload(cli.BytesOf(r.Value)))
	return err
}
