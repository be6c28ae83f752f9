package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	periodTopic = "uploads"
	periodDays  = 7
	// Each upload is one record and one block of the period index. A node stores 32 blocks at a time,
	// so it is killed with a part of the index on disk.
	uploadsPerBuild = 80
	uploadBytes     = 17 << 10
)

// uploadTime makes the days alternate, so that a period is not a range of offsets.
func uploadTime(offset int) time.Time {
	return time.Date(2026, time.March, 1+offset%periodDays, 0, 0, offset, 0, time.UTC)
}

// checkPeriods has the new build search and extend a period index of the release.
func (s *suite) checkPeriods(ctx context.Context) error {
	n, err := s.newStandalone("periods")
	if err != nil {
		return err
	}
	defer n.Kill()
	hasIndex := func() error {
		files, err := filepath.Glob(filepath.Join(n.Data(), "topics", periodTopic+"-0", "*.times.tmp"))
		if err == nil && len(files) == 0 {
			err = errors.New("the release has not written a period index")
		}
		return err
	}
	s.scenario("a released period index finds exactly the records of each day",
		n.start(ctx, s.old),
		n.run(ctx, "topic create "+periodTopic+" --partitions 1 --config retention.ms=-1"),
		func() error { return upload(ctx, n, 0) },
		func() error { return eventually(ctx, hasIndex) },
		n.start(ctx, s.new),
		func() error { return upload(ctx, n, uploadsPerBuild) },
		func() error { return compareDays(ctx, n, 2*uploadsPerBuild) },
	)
	return nil
}

func upload(ctx context.Context, n *standalone, first int) error {
	return withKafka(ctx, []string{n.Kafka}, func(ctx context.Context, _ *kadm.Client, client *kgo.Client) error {
		for i := range uploadsPerBuild {
			record := &kgo.Record{Topic: periodTopic, Timestamp: uploadTime(first + i), Value: make([]byte, uploadBytes)}
			if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
				return err
			}
		}
		return nil
	}, kgo.ProducerBatchCompression(kgo.NoCompression()))
}

func compareDays(ctx context.Context, n *standalone, uploads int) error {
	for day := range periodDays {
		var want strings.Builder
		for offset := day; offset < uploads; offset += periodDays {
			fmt.Fprint(&want, offset, " ")
		}
		from, to := uploadTime(day).Format(time.DateOnly), uploadTime(day).AddDate(0, 0, 1).Format(time.DateOnly)
		got, err := runOn(ctx, n.build, n.home, n.Node, "consume", periodTopic, "--from", from, "--to", to, "--time-zone", "UTC", "--format", "%o ")
		if err != nil {
			return err
		}
		if got != want.String() {
			return fmt.Errorf("%s has the offsets %q, want %q", from, got, &want)
		}
	}
	return nil
}
