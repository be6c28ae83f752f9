package topic

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestDescribeFailsForAPartitionsError(t *testing.T) {
	responses := map[kmsg.Key]kmsg.Response{
		kmsg.Metadata: &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{Host: "fake", Port: 9092}},
			Topics:  []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{}}}},
		},
		kmsg.DescribeConfigs: &kmsg.DescribeConfigsResponse{
			Resources: []kmsg.DescribeConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}},
		},
		kmsg.ListOffsets: &kmsg.ListOffsetsResponse{Version: 1, Topics: []kmsg.ListOffsetsResponseTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.UnknownServerError.Code}}},
		}},
	}
	versions := new(kversion.Versions) // without ApiVersions
	for key, resp := range responses {
		versions.SetMaxKeyVersion(key.Int16(), resp.GetVersion())
	}
	client, err := kgo.NewClient(kgo.MaxVersions(versions), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go respond(far, responses)
		return near, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	var out, errs strings.Builder
	c := new(cobra.Command)
	c.SetContext(t.Context())
	c.SetOut(&out)
	c.SetErr(&errs)
	err = describeTopics(c, client, []kadm.TopicDetail{{Topic: "t", Partitions: kadm.PartitionDetails{0: {}}}}, false)
	const want = "read the offsets of topic t that are shown as -1: partition t-0: UNKNOWN_SERVER_ERROR"
	if err == nil || !strings.Contains(out.String(), "-1") || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v and the output:\n%s%s", err, &out, &errs)
	}
}

// respond sends the response for each request's key, until the connection is closed.
func respond(conn net.Conn, responses map[kmsg.Key]kmsg.Response) {
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		key, correlationID := kmsg.Key(binary.BigEndian.Uint16(request)), request[4:8:8]
		body := responses[key].AppendTo(correlationID)
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}
