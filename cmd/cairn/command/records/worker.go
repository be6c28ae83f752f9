package records

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/cli/sharemember"
	"cairn/engine/base/backoff"
	"cairn/engine/kafka/retry"
	"cairn/platform/plaintext"
	"cairn/platform/service"
)

// printedRecordsMax is how many records a worker without --exec acquires at a time.
const printedRecordsMax = 500

// worker is `cairn consume --share`: it prints the records of a share group, or runs a job for each.
type worker struct {
	*consumer
	share string
	job   job
}

func addWorkerFlags(c *cobra.Command, r *consumer) *worker {
	w, f := &worker{consumer: r}, c.Flags()
	f.StringVar(&w.share, "share", "", "consume as a member of this share group, which gives each record to one member, and accept the printed records")
	f.StringVar(&w.job.command, "exec", "", "with --share, run this shell command with each record on standard input; exit status 0 accepts the record, 65 rejects it, and any other releases it for another attempt")
	f.DurationVar(&w.job.timeout, "exec-timeout", 0, "kill a command that runs for this long, and release its record; 0 means no limit")
	f.DurationVar(&w.job.retryDelay, "retry-delay", time.Second, "how long to wait before releasing the record of a failed command; doubles with each of the record's first five deliveries")
	return w
}

func (w *worker) checkFlags(c *cobra.Command) error {
	f := c.Flags()
	switch tuning := cli.FirstSet(c, "exec-timeout", "retry-delay"); {
	case f.Changed("share") && w.share == "":
		return cli.Usage("--share is empty, want the name of a group")
	case f.Changed("exec") && w.job.isEmpty():
		return cli.Usage("--exec is empty, want a shell command")
	case f.Changed("exec") && w.share == "":
		return cli.Usage("--exec requires --share GROUP")
	case tuning != "" && w.job.isEmpty():
		return cli.Usage("--%s requires --exec", tuning)
	case w.share == "":
		return nil
	case w.job.timeout < 0 || w.job.retryDelay < 0 || w.most < 0:
		return cli.Usage("--exec-timeout, --retry-delay and --max must not be negative")
	case cli.FirstSet(c, "from", "from-beginning") != "":
		return cli.Usage("the members of a share group have one start offset: set it with `cairn group reset %s --share --topic TOPIC --to start`", w.share)
	case cli.FirstSet(c, "committed", "uncommitted") != "":
		return cli.Usage("the members of a share group have one isolation level: set it with `cairn group alter %s --config share.isolation.level=read_committed`", w.share)
	case w.toEnd:
		return cli.Usage("--to-end does not work with --share, because other members can release records: use --idle 5s")
	}
	return cli.Exclusive(c, []string{"share", "group"}, []string{"share", "last"}, []string{"share", "partition"},
		[]string{"share", "to"}, []string{"share", "jq"}, []string{"share", "key"}, []string{"share", "where"})
}

func (w *worker) run(c *cobra.Command) (err error) {
	if err := w.job.checkSyntax(c.Context()); err != nil {
		return err
	}
	if w.client, err = cli.Kafka(c, kgo.WithLogger(&w.retryLog)); err != nil {
		return err
	}
	defer w.client.Close()
	member, err := w.join(c.Context())
	if err == nil {
		defer member.Leave()
		running, ctx, release := notifyTwice(c.Context())
		defer release()
		w.job.stdout, w.job.stderr = c.OutOrStdout(), w.errs
		w.outlastOutages(running, true)
		err = w.work(ctx, running, member)
	}
	if err != nil && !errors.Is(err, errStopped) {
		return fmt.Errorf("consume in share group %s: %w", w.share, err)
	}
	return nil
}

// join retries while a node fails, or an election runs.
func (w *worker) join(ctx context.Context) (member *sharemember.Member, err error) {
	for start := time.Now(); ; {
		if err = w.begin(ctx); err == nil {
			member, err = sharemember.Join(ctx, w.client, w.share, w.topics)
		}
		transient := retry.Transient(err) || errors.Is(err, context.DeadlineExceeded)
		if !transient || time.Since(start) >= kafkaops.GiveUpAfter || !backoff.Sleep(ctx, kafkaops.RetryPause) {
			return member, err
		}
	}
}

// notifyTwice returns a context that ends at the first interrupt, and one that ends at the second.
func notifyTwice(parent context.Context) (first, second context.Context, release func()) {
	second, endSecond := context.WithCancel(parent)
	first, endFirst := context.WithCancel(second)
	unregister := service.OnStopSignals(func(os.Signal) { endFirst() }, endSecond)
	return first, second, func() {
		unregister()
		endSecond()
	}
}

// work acquires records until running ends. It finishes the records that it holds, unless ctx ends.
func (w *worker) work(ctx, running context.Context, member *sharemember.Member) error {
	start, busy := time.Now(), time.Now()
	var stall kafkaops.Stall
	for running.Err() == nil && (w.most == 0 || w.count < w.most) {
		limit := 1
		if w.job.isEmpty() {
			limit = min(w.pollLimit(), printedRecordsMax)
		}
		d, failure := member.Acquire(ctx, limit)
		switch {
		case d != nil:
			if err := w.process(ctx, running, d); err != nil {
				return err
			}
			busy = time.Now()
		case failure != nil && !sharemember.Retriable(failure):
			return failure
		case failure != nil:
			w.retryLog.Log(kgo.LogLevelInfo, "", "err", failure)
			backoff.Sleep(running, kafkaops.RetryPause)
			busy = time.Now()
		case w.idle > 0 && time.Since(busy) >= w.idle:
			return nil
		}
		if err := w.reportStall(ctx, &stall, time.Since(start), failure != nil); err != nil {
			return err
		}
	}
	return nil
}

// process handles the records of a delivery, and acknowledges them.
func (w *worker) process(ctx, running context.Context, d *sharemember.Delivery) (err error) {
	w.count += len(d.Records)
	d.Hold(ctx, func() {
		if w.job.isEmpty() {
			err = w.printAll(d.Records)
			return
		}
		for i := 0; i < len(d.Records) && err == nil; i++ {
			err = w.runJob(ctx, running, d.Records[i])
		}
	}, func(err error) {
		w.warn(d.Records[0], "the lock cannot be renewed, so another worker may get the record: %v", err)
	})
	// The fault is the worker's, and restarting it must not use up the records' deliveries.
	d.Unattempted = err != nil && ctx.Err() == nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*cli.DialTime)
	defer cancel()
	if ackErr := d.Acknowledge(ctx); ackErr != nil && len(d.Records) > 0 {
		w.warn(d.Records[0], "the acknowledgement failed, so %s may be delivered again: %v", cli.Count(len(d.Records), "record"), ackErr)
	}
	return err
}

// printAll accepts the records once all of them have been written.
func (w *worker) printAll(records []*sharemember.Record) error {
	for _, r := range records {
		if err := w.printer.print(&kgo.FetchPartition{Partition: r.Partition}, r.Record); err != nil {
			return err
		}
	}
	if err := w.printer.flush(); err != nil {
		return err
	}
	for _, r := range records {
		r.Outcome = kgo.AckAccept
	}
	return nil
}

// runJob sets a record's outcome. It returns an error only if the worker must stop.
func (w *worker) runJob(ctx, running context.Context, r *sharemember.Record) error {
	input, err := w.printer.render(r.Record)
	if err == nil {
		err = w.job.run(ctx, r, input)
	} else if !errors.Is(err, errUndecodable) {
		return err
	}
	switch {
	case err == nil:
		r.Outcome = kgo.AckAccept
	case ctx.Err() != nil:
		return errors.New("interrupted: the command was killed, and its record was released")
	case errors.Is(err, errNotRunnable):
		return err // it would fail for every record, until the whole queue has reached the delivery limit
	case errors.Is(err, errRejected):
		r.Outcome = kgo.AckReject
		w.warn(r, "%v", err)
	default:
		delay := w.job.delayAfter(r.Deliveries)
		w.warn(r, "delivery %d failed: %v; releasing the record in %v", r.Deliveries, err, delay)
		backoff.Sleep(running, delay) // with the lock, because another worker would retry at once
	}
	return nil
}

func (w *worker) warn(r *sharemember.Record, format string, args ...any) {
	text := fmt.Sprintf("%s-%d at offset %d: %s", r.Topic, r.Partition, r.Offset, fmt.Sprintf(format, args...))
	_, _ = fmt.Fprintln(w.errs, "cairn:", plaintext.EscapeText(text))
}
