package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/kafka/kafkaadmin"
)

// Run returns a command body that connects to Kafka and calls f.
func Run(f func(c *cobra.Command, client *kgo.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		client, err := cli.Kafka(c, kgo.MetadataMinAge(RetryPause))
		if err != nil {
			return err
		}
		defer client.Close()
		return f(c, client, args)
	}
}

// OnlineBroker returns the ID of the broker that args names, or of the first broker without args.
func OnlineBroker(ctx context.Context, client *kgo.Client, args []string) (string, error) {
	brokers, err := kadm.NewClient(client).ListBrokers(ctx)
	if err != nil {
		return "", fmt.Errorf("list brokers: %w", err)
	}
	for _, id := range brokers.NodeIDs() {
		if text := strconv.Itoa(int(id)); len(args) == 0 || args[0] == text {
			return text, nil
		}
	}
	if len(args) == 0 {
		return "", errors.New("no broker is online")
	}
	return "", fmt.Errorf("no online broker has the ID %q; the online brokers are %v", args[0], brokers.NodeIDs())
}

// ResponseError converts an error code and its optional message.
func ResponseError(code int16, message *string) error {
	return Named(kafkaadmin.ResponseError(code, message))
}

// Named adds the protocol's name for an error of package kafkaadmin that has the broker's message.
func Named(err error) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && !strings.Contains(err.Error(), code.Error()) {
		return Explained(code, err.Error())
	}
	return err
}

// FirstCause returns the first broker's error if a request to several brokers has failed, and
// otherwise err itself.
func FirstCause(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}

// RetryPause is the time between two attempts to read an unavailable partition.
const RetryPause = 250 * time.Millisecond

// Explained replaces the general description of a protocol error with the broker's message.
func Explained(err error, message string) error {
	code, ok := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil || strings.TrimSpace(message) == "":
		return err
	case ok && strings.Contains(code.Error(), message):
		return code
	case ok:
		return kafkaadmin.Errorf(code, "%s", cli.KafkaSentence(code, message))
	}
	return fmt.Errorf("%w: %s", err, message)
}
