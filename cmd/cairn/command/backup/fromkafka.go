package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/kafka/retry"
	"cairn/engine/servicekit/kafkaimport"
	"cairn/engine/storage/backup/archive"
)

const importIncomplete = "This cluster keeps its copy, and refuses Kafka clients until the import has finished. " +
	"Repeat the command to continue, or discard the copy with `cairn restore --cancel`"

// lagInterval is the shortest time between two lines about the lag.
const lagInterval = 5 * time.Second

// importer is one run of `cairn restore --from-kafka`.
type importer struct {
	c        *cobra.Command
	progress func(bytes, lag int64, done float64)
	// shown is the last line about the lag.
	shown    lagLine
	shownAt  time.Time
	caughtUp bool
}

// lagLine is a line of --follow --json.
type lagLine struct {
	Bytes int64 `json:"bytes"`
	Lag   int64 `json:"lag"`
}

// importKafka always begins with a dry run, so that a refusal names all causes.
func importKafka(c *cobra.Command, args []string) error {
	source, err := kafkaSourceOf(c, args)
	if err != nil {
		return err
	}
	to, err := adminHTTPClientOf(c)
	if err != nil {
		return err
	}
	x, err := kafkaimport.Plan(c.Context(), source)
	if err != nil {
		return cli.AdvisedError{Message: err.Error(), Remedy: "Check the source's addresses. If Kafka uses TLS or logins, pass a super user's client properties with --kafka-config."}
	}
	defer x.Close()
	i := &importer{c: c, shown: lagLine{Lag: -1}}
	copier, err := x.Check(c.Context(), poster(to), kafkaimport.Reporter{Progress: func(b, lag int64, done float64) { i.progress(b, lag, done) }, Event: i.event})
	switch {
	case errors.As(err, new(*cli.ExitError)): // the node is unreachable
		return err
	case err != nil:
		x.Obstacles = append(x.Obstacles, err.Error())
	case isSet(c, "finish") && !copier.Continues:
		x.Obstacles = append(x.Obstacles, "this cluster has no unfinished import: begin one with --follow, or omit --finish to copy everything now")
	case isSet(c, "finish") && !copier.SameSelection:
		x.Obstacles = append(x.Obstacles, "the copy has another selection: pass the same --topic, --exclude-topic, --kafka-metadata and --kafka-zookeeper as to --follow")
	}
	switch {
	case isSet(c, "dry-run") || len(x.Obstacles) > 0:
		return printImport(c, &x.Summary, "Kafka has", verdictOf(&x.Summary)+" Nothing was changed.")
	case isSet(c, "follow"):
		return i.follow(copier)
	}
	return i.finish(copier)
}

func verdictOf(s *kafkaimport.Summary) string {
	if len(s.Unknown) > 0 {
		return "Whether the data fits into this cluster is unknown, for the reasons above."
	}
	return "The data fits into this cluster."
}

func (i *importer) follow(copier *kafkaimport.Copier) error {
	if out := cli.NewPrinter(i.c); !out.JSON {
		if err := printImport(i.c, &copier.Source.Summary, "Kafka has", "Copying."); err != nil {
			return err
		}
	}
	i.progress = i.showLag
	err := copier.Follow(i.c.Context(), func() {
		i.event("The copy has caught up, and keeps following. To finish, stop Kafka's clients, and run this command with --finish instead of --follow")
	})
	if errors.Is(err, kafkaimport.ErrSuperseded) {
		i.event("Stopped following, because " + kafkaimport.ErrSuperseded.Error())
		return nil
	}
	return i.explain(err)
}

func (i *importer) finish(copier *kafkaimport.Copier) error {
	meter := cli.NewProgressMeter(i.c, "Importing")
	i.progress = func(bytes, _ int64, done float64) { meter.Update(bytes, done) }
	err := copier.Finish(i.c.Context())
	meter.Finish(err)
	if err != nil {
		return i.explain(err)
	}
	s := &copier.Source.Summary
	lead := "Imported " + cli.Count(s.Records, "record") + " in"
	if copier.Continues {
		lead = "Copied " + cli.Count(s.Records, "more record") + ", and imported"
	}
	s.Unknown = []string{}
	return printImport(i.c, s, lead, "Both sides have the same records, end offsets, group offsets, ACLs and quotas.")
}

// explain adds the state of the cluster to an error.
func (i *importer) explain(err error) error {
	switch {
	case errors.Is(err, kafkaimport.ErrSuperseded), errors.Is(err, kafkaimport.ErrChangedSince):
		return err
	case i.c.Context().Err() != nil:
		return errors.New("interrupted. " + importIncomplete)
	}
	return fmt.Errorf("%w. %s", err, importIncomplete)
}

func (i *importer) event(text string) { cli.Note(i.c, "%s.", text) }

// showLag prints a line if the figures have changed. The first line without a lag is never delayed.
func (i *importer) showLag(bytes, lag int64, _ float64) {
	line := lagLine{Bytes: bytes, Lag: lag}
	if line == i.shown || (time.Since(i.shownAt) < lagInterval && (lag > 0 || i.caughtUp)) {
		return
	}
	i.shown, i.shownAt = line, time.Now()
	i.caughtUp = i.caughtUp || lag == 0
	out := cli.NewPrinter(i.c)
	out.Line(fmt.Sprintf("%s  lag: %s, copied: %s", i.shownAt.Format(time.TimeOnly), cli.Count(lag, "record"), cli.Size(bytes)))
	if out.JSON {
		_ = json.NewEncoder(i.c.OutOrStdout()).Encode(line) // the copy is worth more than its display
	}
}

// poster returns the function that sends the requests of an import.
func poster(to *cli.HTTPClient) kafkaimport.Post {
	return func(ctx context.Context, path string, sizes *archive.Sizes, body []byte, result any) error {
		response, err := sendStream(ctx, to, http.MethodPost, path, uploadHeader(sizes), bytes.NewReader(body))
		if err != nil {
			return classify(err)
		}
		defer response.Close() //nolint:errcheck // read-only
		if result == nil {
			return nil
		}
		if err := json.NewDecoder(response).Decode(result); err != nil {
			return fmt.Errorf("read the response from %s: %w", to.At, err)
		}
		return nil
	}
}

// classify converts a node's error as kafkaimport.Post requires.
func classify(err error) error {
	refusal, responded := errors.AsType[*cli.StatusError](err)
	switch {
	case !responded, refusal.Code == api.CodeImportOutdated, refusal.Status == http.StatusServiceUnavailable, refusal.Status == http.StatusTooManyRequests:
		return retry.Mark(err)
	case refusal.Code == api.CodeImportSuperseded:
		return kafkaimport.ErrSuperseded
	}
	return err
}

func printImport(c *cobra.Command, s *kafkaimport.Summary, lead, result string) (err error) {
	out := cli.NewPrinter(c)
	var rows [][]any
	for _, t := range s.Topics {
		rows = append(rows, []any{t.Name, t.Partitions, t.Bytes})
	}
	if out.JSON {
		err = out.Object(s)
	} else {
		err = out.Table([]string{"TOPIC", "PARTITIONS", "BYTES"}, rows)
	}
	out.Line(fmt.Sprintf("%s %s (%s), %s, %s, %s, %s and %s.", lead, cli.Count(len(s.Topics), "topic"), cli.Size(s.Bytes), cli.Count(s.Groups, "group"),
		cli.Count(s.ACLs, "ACL"), cli.Count(s.Quotas, "quota"), cli.Count(s.Users, "user"), cli.Count(s.Znodes, "znode")))
	for _, note := range s.Notes {
		out.Line("Note: " + note + ".")
	}
	for _, unknown := range s.Unknown {
		out.Line("Unknown: " + unknown + ".")
	}
	for _, warning := range s.Warnings {
		out.Line("Warning: " + warning + ".")
	}
	for _, obstacle := range s.Obstacles {
		err = errors.Join(err, errors.New("cannot import: "+obstacle))
	}
	if err == nil {
		out.Line(result)
	}
	return err
}
