package wire

import (
	"encoding/binary"
	"fmt"
)

// Keys of the APIs that need special handling in the framing layer.
const (
	KeyProduce            = 0
	KeyFetch              = 1
	KeyControlledShutdown = 7
	KeyApiVersions        = 18
)

// Header is a request header.
type Header struct {
	Key         int16
	Version     int16
	Correlation int32
	// ClientID is nil when the client sent null. It is borrowed from the frame.
	ClientID []byte
}

// ParseRoute decodes the fields that every header version starts with: API key, version and
// correlation id. b must have at least HeaderMin bytes.
func ParseRoute(b []byte) Header {
	return Header{
		Key:         int16(binary.BigEndian.Uint16(b)),
		Version:     int16(binary.BigEndian.Uint16(b[2:])),
		Correlation: int32(binary.BigEndian.Uint32(b[4:])),
	}
}

// ParseHeader decodes the header of a request with a supported API and version, and also returns
// the body. Header version 1 ends with the client id, a nullable string that is never compact.
// Header version 2 adds tagged fields, which are skipped. The flexible argument is true for request
// versions that use header version 2 (KIP-482).
func ParseHeader(b []byte, flexible bool) (Header, []byte, error) {
	if len(b) < HeaderMin {
		return Header{}, nil, fmt.Errorf("%w: %d bytes", ErrHeader, len(b))
	}
	h := ParseRoute(b)
	b = b[HeaderMin:]
	if len(b) < 2 {
		return h, nil, fmt.Errorf("%w: key %d version %d: no client id", ErrHeader, h.Key, h.Version)
	}
	n := int16(binary.BigEndian.Uint16(b))
	b = b[2:]
	if n < -1 || int(n) > len(b) {
		return h, nil, fmt.Errorf("%w: key %d version %d: client id length %d is invalid with %d bytes remaining", ErrHeader, h.Key, h.Version, n, len(b))
	}
	if n >= 0 {
		h.ClientID, b = b[:n:n], b[n:]
	}
	if flexible {
		s := scanner{b: b}
		s.skipTags()
		if s.bad != "" {
			return h, nil, fmt.Errorf("%w: key %d version %d: %s", ErrHeader, h.Key, h.Version, s.bad)
		}
		b = s.b
	}
	return h, b, nil
}
