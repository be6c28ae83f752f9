package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unknownTagBytes is about the memory in which kmsg stores an unknown tagged field.
const unknownTagBytes = 512

// DecodeResponse decodes a response from an untrusted broker into resp, whose version must be set.
// b holds what follows the correlation ID, and byte slices in resp point into it. As Prescan does
// for a request, it first checks that decoding takes linear time and about decodedMax bytes at most.
// The error wraps ErrBody.
func DecodeResponse(resp kmsg.Response, b []byte, decodedMax int) error {
	key := resp.Key()
	if key < 0 || int(key) >= len(responseSchemas) || responseSchemas[key] == nil {
		return fmt.Errorf("%w: there is no schema for responses with key %d", ErrBody, key)
	}
	sc := scanner{
		b: b, version: resp.GetVersion(), flexible: resp.IsFlexible(), copies: true,
		limit: int64(decodedMax), unknown: -decodedMax / unknownTagBytes,
	}
	if sc.flexible && key != KeyApiVersions {
		sc.skipTags()
	}
	body := sc.b
	sc.record(&responseSchemas[key].body)
	if sc.bad != "" {
		return fmt.Errorf("%w: %s response of version %d and %d bytes: %s", ErrBody, kmsg.NameForKey(key), sc.version, len(b), sc.bad)
	}
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("%w: %s response: %w", ErrBody, kmsg.NameForKey(key), err)
	}
	return nil
}
