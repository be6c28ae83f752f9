package kafkaops

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/engine/kafka/wire"
)

// ErrRestoring is the reason why a cluster for which Restoring is true makes no progress.
var ErrRestoring = errors.New("the cluster refuses Kafka clients until its import from Kafka or its restore has finished")

// Restoring reports whether the cluster says that it has an unfinished restore or import.
func Restoring(ctx context.Context, client *kgo.Client) (restoring bool) {
	ctx, cancel := context.WithTimeout(ctx, cli.DialTime)
	defer cancel()
	resp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, client)
	if err != nil {
		return false
	}
	resp.UnknownTags.Each(func(tag uint32, _ []byte) { restoring = restoring || tag == wire.RestoringTag })
	return restoring
}
