// Package batch reads and writes Kafka's record batches, format v2 (magic 2, KIP-98): the 61-byte
// header, its CRC-32C, the records, control markers, and the four compression codecs.
//
// It lets the broker validate and stamp a produced batch in place, and rarely decompress it.
// Stamping sets only the base offset and the partition leader epoch, which the CRC does not cover.
//
// All functions work on byte slices that the caller owns, and retain none of them. A parsed Header
// is a copy. The key and value of a Record point into the batch.
//
// The package is pure: no I/O, no clock, no goroutines, no global state. It must not depend on the
// concepts of producers, partitions or transactions. It treats all input as untrusted.
package batch
