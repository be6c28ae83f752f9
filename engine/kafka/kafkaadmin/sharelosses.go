package kafkaadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareStateTag is kafkaserver.ShareStateTag.
const shareStateTag = 0xca55

// AcknowledgeShareLosses clears the findings about the records that a share group has lost or moved
// to its dead-letter topic. It needs the right to delete the group, which may have members. The error
// is UNSUPPORTED_VERSION if the coordinator is Apache Kafka.
func AcknowledgeShareLosses(ctx context.Context, client kmsg.Requestor, group string) error {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	req.UnknownTags.Set(shareStateTag, nil)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	supported := false
	resp.UnknownTags.Each(func(tag uint32, _ []byte) { supported = supported || tag == shareStateTag })
	if !supported && (resp.ErrorCode == 0 || resp.ErrorCode == kerr.NonEmptyGroup.Code) {
		return Errorf(kerr.UnsupportedVersion, "the group's coordinator is not a cairn node, and does not store losses")
	}
	if resp.ErrorCode == kerr.GroupIDNotFound.Code {
		return Errorf(kerr.GroupIDNotFound, "there is no such share group")
	}
	return ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
