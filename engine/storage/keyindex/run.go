package keyindex

import (
	"encoding/binary"
	"fmt"
	"math"
	"sort"
	"sync/atomic"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

const (
	magic = "cairn key index 1\n"

	postingBytes = 12
	blockBytes   = 32
	headBytes    = 38
	// keysPerBucket is the average number of keys that belong in a page of heads, which has room
	// for 26. About one page in six overflows into the next.
	keysPerBucket = 21
	// keysPerBlock gives the Bloom filter 10.7 bits for each key, and about 1 % false positives.
	keysPerBlock = 24
	// postingsMax is the most records that a run may cover.
	postingsMax = math.MaxInt32
)

// header is the first page of a run's file.
type header struct {
	topic    seglog.ID
	from, to int64 // the run covers the offsets [from, to)
	anchor   anchor
	logBytes int64 // size of the batches that the entries came from
	keys     int64
	postings int64
	pages    int64 // in the file
}

// anchor ties a run to the log that it was built from.
type anchor struct {
	epoch  int32  // leader epoch of the run's last offset
	crc    uint32 // of the batch with that offset
	losses uint32 // fingerprint of the losses that repairs have recorded below the run's end
}

func (h *header) encode(b []byte) []byte {
	b = append(append(b, magic...), h.topic[:]...)
	for _, v := range [...]uint32{uint32(h.anchor.epoch), h.anchor.crc, h.anchor.losses} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	for _, v := range [...]int64{h.from, h.to, h.logBytes, h.keys, h.postings, h.pages} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

// parseHeader parses the first page of a file with the given size.
func parseHeader(page []byte, size int64) (h header, err error) {
	if len(page) < pageBytes || string(page[:len(magic)]) != magic {
		return h, fmt.Errorf("%w: unknown format", errCorrupt)
	}
	b := page[len(magic):]
	b = b[copy(h.topic[:], b):]
	h.anchor = anchor{int32(binary.BigEndian.Uint32(b)), binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:])}
	for i, v := range [...]*int64{&h.from, &h.to, &h.logBytes, &h.keys, &h.postings, &h.pages} {
		*v = int64(binary.BigEndian.Uint64(b[12+8*i:]))
	}
	if h.from < 0 || h.to <= h.from || h.keys < 0 || h.postings < h.keys || h.postings > postingsMax ||
		size%pageBytes != 0 || h.pages != size/pageBytes || h.pages < h.headSection().first+h.buckets() {
		return h, fmt.Errorf("%w: the header does not match the file", errCorrupt)
	}
	return h, nil
}

// seed is the seed of the checksums of all other pages. It omits the number of pages, which is known
// only when they have been written.
func (h *header) seed() uint32 {
	b := h.encode(nil)
	return batch.UpdateChecksum(0, b[:len(b)-8])
}

func (h *header) blocks() int64  { return (h.keys + keysPerBlock - 1) / keysPerBlock }
func (h *header) buckets() int64 { return (h.keys + keysPerBucket - 1) / keysPerBucket }

func (h *header) postingSection() section { return sectionOf(1, h.postings, postingBytes) }
func (h *header) filterSection() section {
	return sectionOf(h.postingSection().end, h.blocks(), blockBytes)
}
func (h *header) headSection() section { return section{h.filterSection().end, h.pages, headBytes} }

// run is a file of the index. Only its filter changes.
type run struct {
	header
	name   string
	sum    uint32 // header.seed
	heads  section
	filter atomic.Pointer[filter] // nil unless it is in memory; changed under Index.mu
}

func newRun(name string, h header) *run {
	return &run{header: h, name: name, sum: h.seed(), heads: h.headSection()}
}

// mayHave reports whether the run may have a key, as far as memory tells.
func (r *run) mayHave(key Key) bool {
	f := r.filter.Load()
	return r.keys > 0 && (f == nil || f.has(key))
}

// posting is one record of a key.
type posting struct{ offset, timeMs int64 }

func readPosting(b []byte) posting { return posting{get48(b), get48(b[6:])} }

// storedHead is a key's item in a run.
type storedHead struct {
	key Key
	head
	first, count int64 // its postings
}

func readHead(b []byte) storedHead {
	return storedHead{
		readKey(b), head{eventID(binary.BigEndian.Uint64(b[16:])), get48(b[24:])},
		int64(binary.BigEndian.Uint32(b[30:])), int64(binary.BigEndian.Uint32(b[34:])),
	}
}

func (h *storedHead) put(b []byte) {
	h.key.put(b)
	binary.BigEndian.PutUint64(b[16:], uint64(h.id))
	put48(b[24:], h.offset)
	binary.BigEndian.PutUint32(b[30:], uint32(h.first))
	binary.BigEndian.PutUint32(b[34:], uint32(h.count))
}

// search finds a key. It is in the page of its bucket, or in a later page if all pages before that
// are full of smaller keys.
func (r *run) search(pages *pageReader, key Key) (found storedHead, ok bool, err error) {
	for number := r.heads.first + key.bucket(r.buckets()); number < r.heads.end; number++ {
		page, err := pages.page(number, number+1)
		if err != nil {
			return found, false, err
		}
		items := r.heads.itemsOf(page)
		n := len(items) / headBytes
		if i := sort.Search(n, func(i int) bool { return readKey(items[i*headBytes:]).compare(key) >= 0 }); i < n {
			found = readHead(items[i*headBytes:])
			return found, found.key == key, nil
		}
		if int64(n) < r.heads.perPage() {
			break
		}
	}
	return found, false, nil
}

// filter is a Bloom filter whose bits for one key are all in one block, one in each 32-bit word.
type filter [][blockBytes]byte

func (f filter) bytes() int64 { return int64(len(f)) * blockBytes }

// filterBits returns the bits that a key sets in words 2i and 2i+1 of its block, read as one
// little-endian number.
func filterBits(key Key, i int) uint64 {
	n := key.lo >> (10 * uint(i) & 63)
	return 1<<(n&31) | 1<<(32+n>>5&31)
}

func (f filter) has(key Key) bool {
	block := &f[key.bucket(int64(len(f)))]
	missing := uint64(0)
	for i := range blockBytes / 8 { // without a branch, which would often be mispredicted
		missing |= filterBits(key, i) &^ binary.LittleEndian.Uint64(block[8*i:])
	}
	return missing == 0
}

func (r *run) readFilter(pages *pageReader) (filter, error) {
	f, s := make(filter, r.blocks()), r.filterSection()
	for i := range f {
		block, err := pages.item(s, int64(i))
		if err != nil {
			return nil, err
		}
		f[i] = [blockBytes]byte(block)
	}
	return f, nil
}
