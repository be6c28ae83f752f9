package audit

import (
	"crypto/sha256"
	"encoding/binary"
)

// The first byte of a leaf.
const (
	leafRecord = 1
	leafOpaque = 2
)

// AppendRecord appends the leaf of a record, up to its headers. AppendHeader must follow for each
// header. A nil key or value is null.
func AppendRecord(b []byte, offset, timestamp int64, key, value []byte, headers int) []byte {
	b = binary.BigEndian.AppendUint64(append(b, leafRecord), uint64(offset))
	b = binary.BigEndian.AppendUint64(b, uint64(timestamp))
	return binary.BigEndian.AppendUint32(appendNullable(appendNullable(b, key), value), uint32(headers))
}

// AppendHeader appends a header to the leaf of a record.
func AppendHeader(b []byte, key string, value []byte) []byte {
	return appendNullable(append(binary.BigEndian.AppendUint32(b, uint32(len(key))), key...), value)
}

// AppendOpaque appends the leaf of a record that is too large to load, or of the part of a batch that
// cannot be decoded. It covers the batch's records as they are stored.
func AppendOpaque(b []byte, offset int64, stored []byte) []byte {
	sum := sha256.Sum256(stored)
	return append(binary.BigEndian.AppendUint64(append(b, leafOpaque), uint64(offset)), sum[:]...)
}

func appendNullable(b, data []byte) []byte {
	if data == nil {
		return append(b, 0xff, 0xff, 0xff, 0xff)
	}
	return append(binary.BigEndian.AppendUint32(b, uint32(len(data))), data...)
}
