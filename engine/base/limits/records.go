package limits

import "time"

// The limits of the HTTP API's routes for records. They do not depend on the node's memory: one
// read holds a fetch response, a decoder's window of up to 8 MiB, one record and one page.
const (
	// RecordFetchBytes is the most that a read fetches at a time. A larger batch is fetched on its
	// own.
	RecordFetchBytes = 512 << 10
	// RecordBytesMax is the size of the largest record that a read decompresses.
	RecordBytesMax = 2 << 20
	// RecordPageMax is the maximum number of records in a page. The routes' schemas repeat it.
	RecordPageMax = 1000
	// RecordPageBytes is the size of keys, values and headers at which a page ends early. A larger
	// record gets a page of its own.
	RecordPageBytes = 1 << 20
	// RecordStreamBytes is how much a stream of pages reads ahead, in all partitions together.
	RecordStreamBytes = 6 << 20
	// RecordScanBytes and RecordScanTime limit how much one request for a search or a series reads.
	RecordScanBytes = 256 << 20
	RecordScanTime  = 700 * time.Millisecond
	// RecordHeadersMax is the maximum number of headers that a read loads for one record. A loaded
	// header takes up to 20 times its stored size.
	RecordHeadersMax = 10_000
	// ProduceBodyBytesMax limits the body of a request that produces records. It has space
	// for a value of 1 MB that consists of JSON escapes.
	ProduceBodyBytesMax = 8 << 20
)

// RecordReadsMax is how many requests for records a node with the given memory works on at once.
// Further requests wait.
func RecordReadsMax(memory uint64) int { return int(clamp(memory/(64<<20), 1, 8)) }

// HTTPProducersMax is the number of idempotent producers that a node keeps for HTTP requests, summed
// over all partitions. Their state takes at most 1.5 % of the memory of a node that has all replicas.
func HTTPProducersMax(memory uint64) int { return int(clamp(memory/(16<<10), 2048, 65_536)) }

// SummaryBytes is the memory that all running summaries of a node share. With 64 MiB, it holds the
// 25 hours of a long day for 10,000 keys.
func SummaryBytes(memory uint64) int64 { return int64(min(memory/5*2, 256<<20)) }

// LocalSummaryBytes is the memory for the rows of a summary that the command line computes.
const LocalSummaryBytes = 1 << 30
