package wire

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AppendResponse appends a complete response frame to dst: the length, the header and the body.
// Flexible versions use response header v1, which has tagged fields. ApiVersions always uses header
// v0, because the client does not know the server's versions yet (KIP-511).
func AppendResponse(dst []byte, correlation int32, resp kmsg.Response) []byte {
	start := len(dst)
	dst = appendResponseHeader(dst, correlation, resp.IsFlexible() && resp.Key() != KeyApiVersions)
	dst = resp.AppendTo(dst)
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// AppendProduceResponse is AppendResponse for a Produce response.
func AppendProduceResponse(dst []byte, correlation int32, resp *kmsg.ProduceResponse) []byte {
	return AppendResponse(dst, correlation, resp)
}

// appendResponseHeader appends a placeholder for the frame length, and the response header.
func appendResponseHeader(dst []byte, correlation int32, tags bool) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlation))
	if tags {
		dst = append(dst, 0)
	}
	return dst
}

// ResponseLengthMax is the largest response length that a frame's length prefix can represent.
const ResponseLengthMax = math.MaxInt32

func checkResponseLength(n int64) error {
	if n > ResponseLengthMax {
		return fmt.Errorf("response of %d bytes does not fit its length field", n)
	}
	return nil
}
