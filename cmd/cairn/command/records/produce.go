package records

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/cli/recordfile"
	"cairn/cmd/cairn/cli/recordinput"
	"cairn/engine/format/recordfmt"
)

// bufferedBytesMax is the maximum size of the records that wait for an acknowledgement. It exceeds
// the size of the largest record that produce reads.
const bufferedBytesMax = recordfile.TextBytesMax + 4<<20

// ProduceCommand returns `cairn produce`.
func ProduceCommand(schemas cli.Schemas) *cobra.Command {
	c := &cobra.Command{
		Use: "produce TOPIC [VALUE…]", Short: "Produce records from the arguments, a file, or standard input",
		Args: cobra.MinimumNArgs(1),
		Example: "  cairn produce sensors 'temperature 21' --key hall-2 --header unit=celsius\n" +
			"  journalctl -f | cairn produce logs --key-separator ' '\n" +
			"  cairn produce sensors --file readings.csv --key-field sensor\n" +
			"  cairn produce sensors --file readings.csv --schema sensors-value\n" +
			"  cairn produce kiln --file logger.dat --time-field TIMESTAMP --time-zone +01:00\n" +
			"  cairn produce hall --file hall.csv --time-field Date --time-field Time --time-format dmy\n" +
			"  cairn produce hall --file hall.jsonl --time-field at --time-format '%d.%m.%y %H.%M' --dry-run\n" +
			"  cairn produce prices --key apple --tombstone",
	}
	cli.AddBootstrap(c)
	flags := recordinput.AddRecordFlags(c)
	encoder := addSchemaFlags(c, schemas)
	codec := c.Flags().String("compress", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	timeout := c.Flags().Duration("timeout", kafkaops.GiveUpAfter, "fail if no record is acknowledged for this long; 0 waits forever. When reading standard input without this flag, the command retries without a time limit until the input ends")
	dryRun := c.Flags().Bool("dry-run", false, "print the records instead of producing them; a cluster is contacted only to get schemas")
	c.Flags().Bool("quiet", false, "do not print progress, or notes about the detected file format")
	c.RunE = func(c *cobra.Command, args []string) error {
		compression, err := compressionOf(*codec)
		if err != nil {
			return err
		}
		if err := flags.Parse(c, args[1:]); err != nil {
			return err
		}
		if err := encoder.open(c); err != nil {
			return err
		}
		if flags.Encode = encoder.encode; *dryRun && !cli.NewPrinter(c).JSON {
			flags.Encode = encoder.preview
		}
		if encoder.value != nil {
			flags.Options.CSV.Schema = encoder.value.Column
			flags.Options.CSV.CheckMissing = func(column string) error { return encoder.value.CheckMissing(column, encoder.defaults) }
		}
		in := &input{c: c, flags: flags, values: args[1:]}
		if flags.File != "" {
			if in.file, err = recordinput.OpenInput(c, flags); err != nil {
				return err
			}
			defer in.file.Close()
			encoder.rows = in.file.Format == recordfile.CSV
		}
		if *dryRun {
			return in.print()
		}
		p := &producer{
			retryLog: &kafkaops.RetryLogger{Produces: true}, errs: &lockedWriter{w: c.ErrOrStderr()}, topic: args[0],
			timeout: *timeout, streams: !c.Flags().Changed("timeout") && in.file == nil, awaitsRestore: c.Flags().Changed("timeout"),
		}
		p.quiet, _ = c.Flags().GetBool("quiet")
		return p.run(in, kgo.ProducerBatchCompression(compression))
	}
	return c
}

// input is what produce reads: a file, the VALUE arguments or standard input.
type input struct {
	c      *cobra.Command
	flags  *recordinput.RecordFlags
	file   *recordinput.InputFile // nil without --file
	values []string
	// streamTimes checks the timestamps of standard input. It is nil for any other input.
	streamTimes *recordinput.TimeCheck
}

// each calls yield for every record, and stops at the first error.
func (in *input) each(activity string, yield func(*kgo.Record) error) error {
	convert := in.flags.Encoding(yield)
	switch {
	case in.file != nil:
		return in.file.EachEncoded(in.c, activity, in.flags, yield)
	case in.flags.Tombstone && in.flags.HasKey:
		return convert(recordfile.Record{})
	case in.flags.StreamsJSON():
		return recordfile.Stream(in.c.InOrStdin(), in.flags.Options, func(r recordfile.Record) error {
			if err := in.streamTimes.Observe(r); err != nil {
				return err
			}
			if err := in.streamTimes.Settle(in.c.Context()); err != nil {
				return err
			}
			return convert(r)
		})
	case len(in.values) > 0:
		in.noteFileName()
		for _, v := range in.values {
			if err := convert(recordfile.Record{Value: []byte(v)}); err != nil {
				return err
			}
		}
		return nil
	}
	lines := bufio.NewScanner(in.c.InOrStdin()) // unlike in a file, every line counts, byte for byte
	lines.Buffer(make([]byte, 64<<10), recordfile.TextBytesMax)
	for line := 1; lines.Scan(); line++ {
		if err := convert(recordfile.Record{Line: line, Value: bytes.Clone(lines.Bytes())}); err != nil {
			return err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("a line is longer than the limit of %d MiB", recordfile.TextBytesMax>>20)
	}
	return lines.Err()
}

// noteFileName warns if the only value is the name of a file, whose content the user probably meant.
func (in *input) noteFileName() {
	if info, err := os.Stat(in.values[0]); len(in.values) == 1 && err == nil && info.Mode().IsRegular() {
		cli.Note(in.c, "the record's value is the name %q; to produce the content of that file, use --file", in.values[0])
	}
}

// print prints the records as consume would, with a key and a tab before the value if there is a key.
// With --time-field, each line begins with the timestamp and a tab.
func (in *input) print() error {
	out := cli.NewPrinter(in.c)
	w := bufio.NewWriter(out.W)
	out.W = w
	err := in.each("Reading", func(r *kgo.Record) error {
		var line recordfmt.Record
		if in.flags.HasTimeField() {
			line.Timestamp = new(r.Timestamp.UnixMilli())
		}
		if out.JSON {
			return printExported(out, r, line)
		}
		if line.Timestamp != nil {
			_, _ = fmt.Fprintf(w, "%s\t", r.Timestamp.UTC().Format(time.RFC3339Nano)) // w keeps the error
		}
		return printText(out, r, r.Key != nil)
	})
	if err != nil && in.file != nil {
		err = in.file.Rejected(err)
	}
	return cmp.Or(err, w.Flush())
}

func compressionOf(name string) (kgo.CompressionCodec, error) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	codec, ok := codecs[name]
	if !ok {
		return codec, cli.Usage("--compress %q, want none, gzip, snappy, lz4 or zstd", name)
	}
	return codec, nil
}
