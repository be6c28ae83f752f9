package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/selection"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/storedtopic"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ConsumeCommand returns `cairn consume`.
func ConsumeCommand(schemas cli.Schemas, backups cli.Backups, compileJQ func(expr string) (recordfmt.Program, error)) *cobra.Command {
	c := &cobra.Command{
		Use: "consume TOPIC…", Short: "Consume records and print one per line, until interrupted or a limit is reached",
		Args: cobra.MinimumNArgs(1),
		Example: "  cairn consume sensors --from start --max 10\n" +
			"  cairn consume sensors --last 5 --format '%p:%o %k %v\\n'\n" +
			"  cairn consume sensors --from 2h --to-end\n" +
			"  cairn consume sensors --to-end --json > sensors.jsonl\n" +
			"  cairn consume sensors --from 2026-03-14 --to 2026-03-15 --time-zone Europe/Vienna --csv > day.csv\n" +
			"  cairn consume sensors --to-end --jq 'select(.temperature > 80) | {sensor: $key, temperature}'\n" +
			"  cairn consume mqtt --key 'tele/+/SENSOR' --where '.power > 100'\n" +
			"  cairn consume sensors --backup /mnt/usb/cairn --identity backup.key --from 2025-03-01 --to 2025-04-01 --csv\n" +
			"  cairn consume logs --group shipper\n" +
			"  cairn consume jobs --share workers --exec ./resize.sh",
	}
	cli.AddBootstrap(c)
	r, f := &consumer{}, c.Flags()
	from := f.String("from", "end", "where to begin reading a partition that has no committed offset: "+selection.PositionForms+"; with --to-end, --to or --backup, the default is start")
	cli.AliasFlag(c, "since", "from")
	f.Bool("from-beginning", false, "the same as --from start")
	to := f.String("to", "", "stop before this time or offset, in the forms of --from; implies --to-end; with a time, print exactly the records whose timestamps are in the period, also those that arrived late")
	cli.AliasFlag(c, "until", "to")
	cli.AddTimeZone(c, "the times in --from and --to, and in the output of --csv")
	cli.AddFilters(c)
	f.Int64Var(&r.last, "last", 0, "print the last N records of each partition, and stop unless --follow is set")
	follow := f.Bool("follow", false, "keep printing new records, which is the default without --last and --to-end")
	f.Int32SliceVarP(&r.partitions, "partition", "p", nil, "read only these partitions, as a comma-separated list (default: all)")
	f.BoolVarP(&r.toEnd, "to-end", "e", false, "stop after the records that exist when the command starts")
	f.StringVarP(&r.group, "group", "g", "", "consume as a member of this consumer group, and commit the offsets of printed records")
	f.IntVarP(&r.most, "max", "n", 0, "stop after this many records, not counting those that a filter leaves out; 0 means no limit")
	f.DurationVar(&r.idle, "idle", 0, "stop if no record arrives for this long, such as 5s; time during which a partition is unavailable does not count")
	addDecodeFlags(c)
	addSchemasFrom(c)
	keys := f.Bool("keys", false, "print the key and a tab before each value")
	format := f.StringP("format", "f", "", `layout of each record, as in rpk: %v value, %k key, %t topic, %p partition, %o offset, %d timestamp, %h{%k=%v } headers, \n newline`)
	cli.AddUncommitted(c)
	committed := f.Bool("committed", true, "skip the records of aborted transactions, and wait for open ones")
	jq, csv := addJQFlags(c, compileJQ), addCSVFlags(c)
	w := addWorkerFlags(c, r)
	backups.AddFlags(c)
	c.RunE = func(c *cobra.Command, topics []string) (err error) {
		if err := cmp.Or(checkBackupFlags(c), w.checkFlags(c)); err != nil {
			return err
		}
		err = cli.Exclusive(c, []string{"from", "from-beginning", "last"}, []string{"group", "last"}, []string{"group", "partition"},
			[]string{"to-end", "follow"}, []string{"format", "keys"}, []string{"format", "json"},
			[]string{"to", "follow"}, []string{"to", "last"}, []string{"to", "group"}, []string{"committed", "uncommitted"})
		if err != nil {
			return err
		}
		if f.Changed("last") && r.last < 1 {
			return cli.Usage("--last %d, want 1 or more", r.last)
		}
		r.toEnd = r.toEnd || cli.FirstSet(c, "to", cli.BackupFlag) != "" || (r.last > 0 && !*follow)
		r.committed = *committed && !cli.Uncommitted(c)
		zone, err := cli.TimeZone(c)
		if err != nil {
			return err
		}
		if err := r.parseBounds(c, *from, *to, time.Now()); err != nil {
			return err
		}
		if r.printer, err = newRecordPrinter(cli.NewPrinter(c), *format, *keys); err != nil {
			return err
		}
		r.errs, r.topics = c.ErrOrStderr(), slices.Compact(slices.Sorted(slices.Values(topics)))
		if r.printer.jq, err = jq.open(); err != nil {
			return err
		}
		if r.printer.where, err = openWhere(c, compileJQ); err != nil {
			return err
		}
		_, r.key = cli.KeyOf(c)
		if r.printer.csv, err = csv.open(r.printer.out, r.topics, zone); err != nil {
			return err
		}
		return r.start(c, w, schemas, backups)
	}
	return c
}

const (
	// fetchWait is the maximum wait of a Fetch request when --idle is set. It is short because the
	// consumer learns only from empty responses that there are no more records.
	fetchWait = 500 * time.Millisecond
	// pollTime is the maximum duration of a poll. Between polls, the consumer checks whether it is
	// idle or stalled.
	pollTime = time.Second
	// silenceMax is how long a node may leave fetches unanswered before its partitions count as
	// unreadable. It is well above the client's default fetch wait of 5 s.
	silenceMax = 15 * time.Second
)

// consumer reads records and prints them.
type consumer struct {
	// The flags of the command:
	topics           []string
	partitions       []int32 // nil for all
	group            string
	from, to         selection.Position
	period           *kafkaread.Period // nil unless --to is a time
	key              selection.Key
	last             int64
	most             int
	idle             time.Duration
	toEnd, committed bool

	stored       map[string]storedtopic.Topic // by topic; nil without --backup
	client       *kgo.Client
	retryLog     kafkaops.RetryLogger
	fetchTracker fetchTracker
	printer      *recordPrinter
	errs         io.Writer
	count        int
	notedOlder   bool // see noteOlder
	deleted      bool // offsets were deleted before they could be read
	// spans is what a member of a group reads with --to-end, unless the group has committed offsets.
	spans map[kafkaops.TopicPartition]kafkaops.Span
}

// start reads a backup or a cluster, once the printer has all but its decoder.
func (r *consumer) start(c *cobra.Command, w *worker, schemas cli.Schemas, backups cli.Backups) error {
	bareNumbers := r.printer.jq != nil || r.printer.where != nil || r.printer.csv != nil
	backup, err := backups.Open(c)
	if err != nil {
		return err
	}
	if backup != nil {
		if r.printer.decoder, err = storedDecoderOf(c, schemas, backup.Schemas(), bareNumbers); err == nil {
			err = r.runOnBackup(c, backup)
		}
		return cmp.Or(backup.Close(), err)
	}
	if r.printer.decoder, err = decoderOf(c, schemas, bareNumbers); err != nil {
		return err
	}
	if w.share != "" {
		return w.run(c)
	}
	return r.run(c)
}

// subscribes reports whether the client finds the partitions and their start offsets by itself. It
// then also reads the topics and partitions that are created later.
func (r *consumer) subscribes() bool {
	return r.group != "" || !r.toEnd && r.partitions == nil && r.last == 0 && (r.from.Kind == selection.AtStart || r.from.Kind == selection.AtEnd)
}

func (r *consumer) clientOptions() []kgo.Opt {
	opts := []kgo.Opt{kgo.WithLogger(&r.retryLog), kgo.WithHooks(&r.fetchTracker)}
	if r.subscribes() {
		opts = append(opts, kgo.ConsumeTopics(r.topics...), kgo.ConsumeResetOffset(kafkaops.ClientOffset(r.from)))
	}
	if r.toEnd || r.last > 0 {
		opts = append(opts, kgo.MetadataMinAge(kafkaops.RetryPause)) // so that a retry finds the new leader
	}
	if r.committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if r.group != "" {
		opts = append(opts, kgo.KeepControlRecords()) // so that the group commits past the marker of a transaction
		opts = append(opts, kgo.ConsumerGroup(r.group), kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(r.fetchTracker.assign),
			kgo.OnPartitionsRevoked(r.fetchTracker.revoke), kgo.OnPartitionsLost(r.fetchTracker.revoke))
	}
	if r.idle > 0 {
		opts = append(opts, kgo.FetchMaxWait(max(min(fetchWait, r.idle/2), 10*time.Millisecond))) // the client allows no less
	} else if r.toEnd {
		opts = append(opts, kgo.FetchMaxWait(fetchWait))
	}
	return opts
}

func (r *consumer) run(c *cobra.Command) (err error) {
	if r.client, err = cli.Kafka(c, r.clientOptions()...); err != nil {
		return err
	}
	defer r.client.Close()
	ctx, cancel := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	r.outlastOutages(ctx, false)
	if err := errors.Join(kafkaops.CheckPosition(ctx, r.client, r.topics, "from", r.from), kafkaops.CheckPosition(ctx, r.client, r.topics, "to", r.to)); err != nil {
		return err
	}
	return r.finish(ctx, r.read(ctx))
}

// finish completes the output after a read, and returns the command's result.
func (r *consumer) finish(ctx context.Context, err error) error {
	if errors.Is(err, errStopped) {
		err = nil
	}
	if ctx.Err() != nil && r.toEnd {
		err = errors.New("interrupted before the end: the output is incomplete")
	}
	if err == nil {
		err = r.printer.csv.finish()
	}
	if err == nil && r.deleted && r.toEnd && r.group == "" {
		err = errors.New("selected records were deleted: the output is incomplete")
	}
	return cmp.Or(err, r.printer.flush(), r.printer.where.report(), r.printer.jq.report())
}

func (r *consumer) read(ctx context.Context) error {
	if r.subscribes() && !r.toEnd {
		if err := r.begin(ctx); err != nil {
			return err
		}
		return r.poll(ctx)
	}
	spans, err := r.plan(ctx)
	switch {
	case err != nil:
		return err
	case r.group != "":
		r.spans = map[kafkaops.TopicPartition]kafkaops.Span{}
		for _, s := range spans {
			r.spans[s.TopicPartition] = s
		}
	case r.toEnd:
		return r.printSpans(ctx, spans)
	default:
		r.assign(ctx, spans)
	}
	return r.poll(ctx)
}

// begin warns about topics that do not exist. For a consumer without a group, it also marks all
// partitions of the existing topics as assigned.
func (r *consumer) begin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cli.DialTime)
	defer cancel()
	meta, err := kadm.NewClient(r.client).Metadata(ctx, r.topics...)
	if err != nil {
		return fmt.Errorf("fetch topic metadata: %w", err)
	}
	all := map[string][]int32{}
	for _, t := range meta.Topics.Sorted() {
		if errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			_, _ = fmt.Fprintf(r.errs, "cairn: topic %s does not exist, waiting for it to be created; `cairn topic list` shows the existing topics\n", t.Topic)
		}
		all[t.Topic] = t.Partitions.Numbers()
	}
	if r.group == "" {
		r.fetchTracker.assign(ctx, r.client, all)
	}
	return nil
}

// poll prints the records that the client fetches.
func (r *consumer) poll(ctx context.Context) error {
	start, last := time.Now(), time.Now()
	var quiet silence
	waits, leader := kafkaops.Stall{}, leaderOf(r.client)
	window, pollTime := silenceMax, pollTime
	hint := r.printer.out.Terminal && r.from.Kind == selection.AtEnd && r.group == ""
	if r.idle > 0 {
		window, pollTime = r.idle, min(pollTime, max(r.idle/10, time.Millisecond))
	}
	for r.most == 0 || r.count < r.most {
		poll, cancel := context.WithTimeout(ctx, pollTime)
		fetches := r.client.PollRecords(poll, r.pollLimit())
		cancel()
		if fetches.IsClientClosed() || ctx.Err() != nil {
			break
		}
		for _, e := range fetches.Errors() {
			switch {
			case errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, context.Canceled), rejoins(e.Err):
			case e.Topic == "":
				return fmt.Errorf("consume: %w", e.Err)
			default:
				return fmt.Errorf("consume %s-%d: %w", e.Topic, e.Partition, e.Err)
			}
		}
		if fetches.NumRecords() == 0 {
			now := time.Now()
			read, all := r.fetchTracker.since(leader, now, window)
			if hint && r.count == 0 {
				hint = false
				_, _ = fmt.Fprintln(r.errs, "cairn: waiting for new records; --from start or --last 10 prints stored ones, and Ctrl-C stops")
			}
			if all {
				if done, err := r.whenSilent(ctx, &quiet, now.Sub(later(last, read))); done || err != nil {
					return err
				}
			}
			if r.toEnd && all {
				if done, err := r.groupAtEnd(ctx, true); done || err != nil {
					return err
				}
			}
			if err := r.reportStall(ctx, &waits, time.Since(start), !all); err != nil {
				return err
			}
			continue
		}
		last, quiet = time.Now(), silence{}
		if err := r.print(ctx, fetches); err != nil {
			return err
		}
		if err := r.printer.flush(); err != nil {
			return err // the program that reads the output has exited
		}
		if r.group != "" {
			if err := r.commitPrinted(ctx); err != nil {
				return fmt.Errorf("commit: %w", err)
			}
		}
		if r.toEnd {
			if done, err := r.groupAtEnd(ctx, false); done || err != nil {
				return err
			}
		}
	}
	return nil //nolint:nilerr // an interrupt is the normal way to stop consuming
}

// rejoins reports whether the client rejoins its group automatically after err. If rejoining takes
// long, reportStall prints the reason.
func rejoins(err error) bool {
	var kafka *kerr.Error
	switch {
	case !errors.As(err, new(*kgo.ErrGroupSession)):
		return false
	case !errors.As(err, &kafka):
		return true // a connection error
	}
	return kafka.Retriable || slices.Contains([]*kerr.Error{kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.RebalanceInProgress}, kafka)
}

// reportStall periodically prints why partitions are unreadable. With --idle or --to-end, it
// returns an error if the stall lasts too long, because a successful exit would suggest that all
// records were read.
func (r *consumer) reportStall(ctx context.Context, waits *kafkaops.Stall, now time.Duration, stalled bool) error {
	limit := time.Duration(0)
	if r.idle > 0 || r.toEnd {
		limit = max(kafkaops.GiveUpAfter, r.idle)
	}
	report, over := waits.Step(now, stalled, limit)
	if !report && !over {
		return nil
	}
	if err := r.retryLog.Fatal(); err != nil {
		return fmt.Errorf("consume %s: %w", strings.Join(r.topics, " "), err)
	}
	why := kafkaops.StallReason(ctx, r.client, &r.retryLog, r.topics...)
	if over {
		return fmt.Errorf("consume %s: some partitions were unreadable for %v: %s; run `cairn doctor` for details", strings.Join(r.topics, " "), limit, why)
	}
	_, _ = fmt.Fprintf(r.errs, "cairn: some partitions are unreadable: %s\n", why)
	return nil
}

// commitPrinted commits the offsets of the printed records. It does so even after an interrupt, so
// that the group does not read them twice.
func (r *consumer) commitPrinted(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*cli.DialTime)
	defer cancel()
	return r.client.CommitUncommittedOffsets(ctx)
}

// pollLimit returns how many records the next poll may return. It never exceeds the number of
// records still to be printed, because the offsets of all polled records get committed.
func (r *consumer) pollLimit() int {
	if r.most == 0 {
		return 10000
	}
	return min(r.most-r.count, 10000)
}

func (r *consumer) print(ctx context.Context, fetches kgo.Fetches) (err error) {
	// A group commits whole polls, so an interrupt gives --jq some time to finish this one.
	grace, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(pollTime, cancel) })()
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		for i := 0; i < len(p.Records) && err == nil; i++ {
			early := r.startsAtOffset() && p.Records[i].Offset < r.from.Offset // the partition was shorter than that
			if !early && !p.Records[i].Attrs.IsControl() {
				err = r.take(grace, &p.FetchPartition, p.Records[i], r.printer.write)
			}
		}
	})
	return err
}
