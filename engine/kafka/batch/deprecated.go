package batch

import "slices"

// ParseCodec returns the codec with the given Kafka name, such as "zstd".
//
// Deprecated: compare [Codec.String] instead.
func ParseCodec(name string) (Codec, bool) {
	i := slices.Index(codecNames[:], name)
	return Codec(max(i, 0)), i >= 0
}
