package catalog

import (
	"encoding/base64"
	"fmt"
	"io"
)

// UUID is a topic id or a directory id. Its text form is Kafka's: 22 characters of URL-safe base64
// without padding (org.apache.kafka.common.Uuid).
type UUID [16]byte

// Reserved ids. ZeroUUID means no id, and oneUUID is the id of Kafka's metadata topic. All
// directory ids below 100 are reserved too (DirectoryId.java: lost, unassigned, migrating).
var (
	ZeroUUID = UUID{}
	oneUUID  = UUID{15: 1}
)

// String returns the id in Kafka's text form.
func (u UUID) String() string { return base64.RawURLEncoding.EncodeToString(u[:]) }

// MarshalText implements encoding.TextMarshaler.
func (u UUID) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UUID) UnmarshalText(b []byte) (err error) {
	*u, err = ParseUUID(string(b))
	return err
}

// IsZero reports whether u is ZeroUUID, which means no id.
func (u UUID) IsZero() bool { return u == ZeroUUID }

// Reserved reports whether u is one of the first hundred ids, which Kafka reserves
// (DirectoryId.RESERVED).
func (u UUID) Reserved() bool {
	for _, b := range u[:15] {
		if b != 0 {
			return false
		}
	}
	return u[15] < 100
}

// ParseUUID parses an id in Kafka's text form.
func ParseUUID(s string) (UUID, error) {
	var u UUID
	if len(s) > 24 {
		return u, fmt.Errorf("id %.24q… is too long: expected 22 characters", s)
	}
	b, err := base64.RawURLEncoding.DecodeString(trimPadding(s))
	if err != nil || len(b) != len(u) {
		return u, fmt.Errorf("invalid id %q: expected 16 bytes in base64url", s)
	}
	copy(u[:], b)
	return u, nil
}

func trimPadding(s string) string {
	for len(s) > 0 && s[len(s)-1] == '=' {
		s = s[:len(s)-1]
	}
	return s
}

// NewUUID generates a random id (RFC 4122 version 4). Like Kafka, it avoids reserved ids, and ids
// whose text starts with '-', which command-line tools would parse as a flag.
func NewUUID(random io.Reader) (UUID, error) {
	for range 64 {
		var u UUID
		if _, err := io.ReadFull(random, u[:]); err != nil {
			return ZeroUUID, fmt.Errorf("generate an id: %w", err)
		}
		u[6] = u[6]&0x0f | 0x40
		u[8] = u[8]&0x3f | 0x80
		if u.Reserved() || u == oneUUID || u.String()[0] == '-' {
			continue
		}
		return u, nil
	}
	return ZeroUUID, fmt.Errorf("generate an id: the random source returns only unusable ids")
}
