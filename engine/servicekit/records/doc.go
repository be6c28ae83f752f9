// Package records reads and writes a topic's records for the HTTP API: pages, searches, live tails,
// numeric series, exports, and produce requests.
//
// It sends plain Kafka requests through the caller's client, so ACLs and quotas apply. It does not
// use franz-go's consumer, which decompresses whole batches ahead of the reader: one batch of 1 MB
// can expand to gigabytes. A Reader holds one fetch response and one record at a time instead.
//
// The package keeps no state between requests. A long search is a series of bounded calls, each of
// which continues from the cursor of the previous one. Everything runs on the caller's goroutine.
package records
