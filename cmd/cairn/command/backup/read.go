package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/storedtopic"
	"cairn/engine/services"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/series"
)

// seriesFlags apply only to reading scheduled backups, and readFlags to reading any backup.
var (
	seriesFlags = []string{"run", "at", "series", "signing-key-file", "allow-unsigned", "skip-damaged"}
	readFlags   = append([]string{"identity", "passphrase-file", "skip-gaps"}, seriesFlags...)
)

// Reader implements cli.Backups.
type Reader struct{}

// AddFlags implements cli.Backups.
func (Reader) AddFlags(c *cobra.Command) {
	f := c.Flags()
	f.String(cli.BackupFlag, "", "read a backup instead of a cluster: the directory or the URL of a backup connector, or the file of a full backup; a URL needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	f.StringArray("identity", nil, "with --backup: decrypt it with the age private key in this file; can be repeated")
	f.String("passphrase-file", "", "with --backup: decrypt a file with the passphrase in the first line of this file")
	f.Int64("run", 0, "with --backup: the number of the last run to read (default: the newest that has the topic)")
	f.String("at", "", "with --backup: read only the runs up to this time, such as 2026-12-24T18:00 or 2h")
	f.Bool("skip-gaps", false, "with --backup: list the offsets that the backup lacks and read the rest, instead of failing")
	f.Bool("skip-damaged", false, "with --backup: list the missing, altered or archived objects and read the rest, instead of failing")
	addRepositoryFlags(c)
	addUnsignedFlag(c)
}

// Open implements cli.Backups.
func (Reader) Open(c *cobra.Command) (_ cli.Backup, err error) {
	location, _ := c.Flags().GetString(cli.BackupFlag)
	if !c.Flags().Changed(cli.BackupFlag) {
		if flag := cli.FirstSet(c, readFlags...); flag != "" {
			return nil, cli.Usage("--%s requires --%s", flag, cli.BackupFlag)
		}
		return nil, nil
	}
	if err := errors.Join(refuseEmpty(c, cli.BackupFlag, "run", "at", "series"), cli.Exclusive(c, []string{"run", "at"})); err != nil {
		return nil, err
	}
	if cli.Uncommitted(c) {
		return nil, cli.Usage("--uncommitted cannot be combined with --%s, because a backup has only committed records", cli.BackupFlag)
	}
	b := &openBackup{c: c}
	if info, statErr := os.Stat(location); statErr == nil && !info.IsDir() {
		b.source, err = openFile(c, location)
	} else {
		b.source, err = openRuns(c, location)
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

// source is the file of a full backup, or scheduled backups.
type source interface {
	// open returns a topic. With schemas, that is the registry's topic as of the newest one opened,
	// and the error matches series.ErrNoTopic if there is none.
	open(ctx context.Context, topic string, period series.Period, schemas bool) (*storedTopic, error)
	close()
}

// openBackup implements cli.Backup.
type openBackup struct {
	c      *cobra.Command
	source source
	// schemaFailure is why the schemas cannot be read. Records then look as if they had none.
	schemaFailure error
}

// Open implements storedtopic.Storage.
func (b *openBackup) Open(ctx context.Context, topic string, period kafkaread.Period) (storedtopic.Topic, error) {
	var p series.Period
	if period.From != math.MinInt64 {
		p.Since = time.UnixMilli(period.From)
	}
	if period.To != math.MaxInt64 {
		p.Until = time.UnixMilli(period.To)
	}
	t, err := b.source.open(ctx, topic, p, false)
	if err != nil {
		return nil, explainBucketTLS(err)
	}
	return t, nil
}

// Schemas implements storedtopic.Storage. It reads them when a record first names one.
func (b *openBackup) Schemas() lookup.Reader {
	return services.StoredSchemas(func(visit func(key, value []byte)) error {
		if err := b.readSchemas(b.c.Context(), visit); err != nil {
			b.schemaFailure = fmt.Errorf("read the backup's schemas: %w", err)
		}
		return b.schemaFailure
	})
}

func (b *openBackup) readSchemas(ctx context.Context, visit func(key, value []byte)) error {
	t, err := b.source.open(ctx, api.SchemasTopic, series.Period{}, true)
	if errors.Is(err, series.ErrNoTopic) {
		return nil
	} else if err != nil {
		return err
	}
	var streamer batch.Streamer
	return t.read(ctx, 0, t.offsets[0], func(batches []byte, offsets archive.Range) error {
		for scan := batch.Scan(batches); scan.Next(); {
			h := scan.Header()
			_ = streamer.Walk(h, scan.Bytes(), archive.FrameBytesMax, func(r *batch.Record, _ int) error { // a registry skips such a batch too
				if offset := h.BaseOffset + int64(r.OffsetDelta); offset >= offsets.Start && offset < offsets.End {
					visit(r.Key, r.Value)
				}
				return nil
			})
		}
		return nil
	})
}

// Close implements cli.Backup.
func (b *openBackup) Close() error {
	b.source.close()
	return b.schemaFailure
}

// storedTopic implements storedtopic.Topic.
type storedTopic struct {
	c       *cobra.Command
	name    string
	until   time.Time // of the period, or zero
	offsets []archive.Range
	gaps    []series.Gap
	read    func(ctx context.Context, partition int, offsets archive.Range, use func([]byte, archive.Range) error) error
}

// Ranges implements storedtopic.Topic.
func (t *storedTopic) Ranges() (all []storedtopic.Range) {
	for i, r := range t.offsets {
		all = append(all, storedtopic.Range{Partition: int32(i), Start: r.Start, End: r.End})
	}
	return all
}

// Check implements storedtopic.Topic. With --skip-gaps, it only names the gaps.
func (t *storedTopic) Check(ranges []storedtopic.Range) error {
	const shown = 5
	wanted := map[int]archive.Range{}
	for _, r := range ranges {
		wanted[int(r.Partition)] = archive.Range{Start: r.Start, End: r.End}
	}
	skip, _ := t.c.Flags().GetBool("skip-gaps")
	text, count := "", 0
	for _, g := range t.gaps {
		selected, isSelected := wanted[g.Partition]
		// A period without a start begins with the oldest record, unless it has ended by then.
		precedes := isSelected && !t.until.IsZero() && g.Offsets.End == selected.Start && !g.Before.Before(t.until)
		switch {
		case g.Offsets.Intersect(selected).IsEmpty() && !precedes:
			continue
		case skip:
			cli.Note(t.c, "gap: the backup of topic %s lacks %v", t.name, g)
		case count < shown:
			text += fmt.Sprintf("%v; ", g)
		}
		count++
	}
	if count == 0 || skip {
		return nil
	}
	if count > shown {
		text += fmt.Sprintf("and %d more; ", count-shown)
	}
	return fmt.Errorf("the result would be incomplete, because the backup of topic %s has %s: %schoose another period, or read the rest with --skip-gaps", t.name, cli.Count(count, "gap"), text)
}

// checkOpenTransactions is for a topic that had an open transaction when it was backed up. A period
// that ends just before then would look complete without that transaction's records.
func (t *storedTopic) checkOpenTransactions(at time.Time) error {
	const transactionTimeMax = 15 * time.Minute // Kafka's default of transaction.max.timeout.ms
	text := fmt.Sprintf("the backup lacks a transaction in topic %s that was still open at %s", t.name, formatTime(at))
	switch skip, _ := t.c.Flags().GetBool("skip-gaps"); {
	case skip || t.until.IsZero() || t.until.After(at):
		cli.Note(t.c, "%s", text)
	case at.Sub(t.until) < transactionTimeMax:
		return fmt.Errorf("the result may be incomplete, because %s; read a later backup, or the rest with --skip-gaps", text)
	}
	return nil
}

// Read implements storedtopic.Topic.
func (t *storedTopic) Read(ctx context.Context, r storedtopic.Range, use func(batches []byte, offsets storedtopic.Range) error) error {
	return t.read(ctx, int(r.Partition), archive.Range{Start: r.Start, End: r.End}, func(batches []byte, offsets archive.Range) error {
		return use(batches, storedtopic.Range{Partition: r.Partition, Start: offsets.Start, End: offsets.End})
	})
}
