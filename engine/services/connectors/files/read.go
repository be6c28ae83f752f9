package files

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/logline"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// readBytes is the size of one read. It holds an entry of any size, with the line after it.
const readBytes = 2 * limits.LogEntryBytes

// chunk is the entries of one read of one file.
type chunk struct {
	id   int64
	from progress
	// data begins with the lead bytes before the start, which the hash of a progress may cover.
	data []byte
	lead int
	// ends has the progress after each record, and end that after the last entry, which may be empty.
	ends []cut
	end  cut
}

// cut is a place between two entries of a chunk.
type cut struct {
	size, part, records int
	last                []byte // the value of the last record
}

func (c *chunk) mark(at cut) mark {
	read := c.data[:c.lead+at.size]
	p := c.from
	p.Offset += int64(at.size)
	p.Part = at.part
	p.Tail = hash(read[max(len(read)-markBytes, 0):])
	if at.records > 0 {
		p.Records += int64(at.records)
		p.Last = digestOf(at.last).sum
	}
	return mark{c.id, p}
}

// gathered is the records of one write.
type gathered struct {
	records []delivery.Record
	chunks  []*chunk
	bytes   int
	time    int64 // in milliseconds
	// undecodable counts the records with invalid bytes, the last of which is from undecodableIn.
	undecodable   int64
	undecodableIn path
}

func (g *gathered) full() bool {
	return g.bytes >= limits.LogBatchBytes || len(g.records) >= limits.LogBatchRecords || len(g.chunks) >= limits.LogBatchFiles
}

// position returns the position after the first n records.
func (g *gathered) position(n int) (p position) {
	all := n == len(g.records)
	for _, c := range g.chunks {
		if !all && n <= len(c.ends) {
			return append(p, c.mark(c.ends[n-1]))
		}
		p = append(p, c.mark(c.end))
		n -= len(c.ends)
	}
	return p
}

// gather reads the next entries, and leaves the files' progress as it is. The files of one log are
// read in the order in which they were written, and the logs take turns.
func (r *follower) gather(now time.Duration, wall time.Time) *gathered {
	byOrigin := map[path][]*file{}
	for _, f := range r.files {
		if f.content != nil && f.info != nil && (!f.drained || f.leftover > 0) {
			byOrigin[f.Origin] = append(byOrigin[f.Origin], f)
		}
	}
	g := &gathered{time: wall.UnixMilli()}
	origins := oneZstdLog(slices.Sorted(maps.Keys(byOrigin)), byOrigin)
	defer r.noteUndecodable(g)
	r.turn++
	for i := range origins {
		files := byOrigin[origins[(i+r.turn)%len(origins)]]
		slices.SortFunc(files, olderFirst)
		for j, f := range files {
			superseded := f.rotated() && files[len(files)-1].info.Size() > 0 && j < len(files)-1
			if g.full() {
				return g
			}
			if !f.drained || r.endingOf(f, superseded, now) != unended {
				r.readNext(g, f, superseded, now)
			}
			if !f.drained {
				break
			}
		}
	}
	return g
}

func (r *follower) noteUndecodable(g *gathered) {
	if g.undecodable > 0 {
		r.incident(task.Incident{Code: codeUndecodable, Effect: task.Altered, Records: g.undecodable,
			Text: string(g.undecodableIn) + " is not in the connector's encoding; set encoding to that of the file, such as utf-16le, or to binary"})
	}
}

func olderFirst(a, b *file) int {
	current := func(f *file) int {
		if f.current() {
			return 1
		}
		return 0
	}
	return cmp.Or(current(a)-current(b), cmp.Compare(a.ID, b.ID))
}

func (r *follower) readNext(g *gathered, f *file, superseded bool, now time.Duration) {
	n := readBytes
	if !f.content.compressed {
		n = int(min(int64(n), max(f.info.Size()-f.Offset, 0)))
	}
	c, err := r.load(f, f.progress, n)
	if c == nil { // the next scan looks for a copy
		if f.content.compressed {
			f.inode = inode{} // a scan checks only the first bytes of an open compressed file
		}
		f.close()
		return
	}
	f.trimPadding(c)
	f.inLine = c.from.endsInLine(c.data[c.lead:])
	atEnd := len(c.data)-c.lead < readBytes
	how := unended
	if atEnd && err == nil {
		how = r.endingOf(f, superseded, now)
	}
	complete := r.split(g, f, c, how, true)
	f.drained = atEnd && complete
	f.leftover = len(c.data) - c.lead - c.end.size
	f.failure = err
	if err != nil {
		r.problems.unreadable(string(f.Path), err)
		f.leftover = 0
	}
	if f.drained && f.content.compressed {
		f.content.rest()
	}
	// The last records must be acknowledged before the file is saved as complete.
	if f.content.compressed && f.drained && err == nil && f.leftover == 0 && !f.content.unfinished {
		f.Complete = c.end.size == 0
		f.drained = f.Complete
		if f.Complete {
			f.Trailer = f.content.trailer(f.Size)
			r.set(f.key(), f)
		}
	}
}

// load reads up to n bytes. It returns nil if the bytes before them are not those that were read.
// Checking them in the same read detects a truncation at any moment.
func (r *follower) load(f *file, from progress, n int) (*chunk, error) {
	lead := int(min(from.Offset, markBytes))
	data, err := f.content.read(from.Offset-int64(lead), lead+n)
	if len(data) < lead || (lead > 0 && hash(data[:lead]) != from.Tail) {
		if err == nil {
			return nil, nil
		}
		return &chunk{id: f.ID, from: from}, err
	}
	if from.Offset == 0 {
		from.format = formatOf(data, r.charsetOf(f, data))
	} else if from.Offset <= markBytes {
		from.CR = from.CR || from.Units.onlyCR(data)
	}
	return &chunk{id: f.ID, from: from, data: data, lead: lead, end: cut{part: from.Part}}, err
}

func (p path) header() []byte { return []byte(strings.ToValidUTF8(string(p), "\ufffd")) }

// split adds a chunk's entries to the write. It returns false if it has stopped at the write's limit.
func (r *follower) split(g *gathered, f *file, c *chunk, how ending, limited bool) (complete bool) {
	name := f.Name.header()
	d := newDecoder(c.from.format, r.charset)
	plain := []batch.HeaderField{{Key: logline.Host, Value: r.host}, {Key: logline.File, Value: name}}
	var leveled [logline.Debug + 1][]batch.HeaderField
	headers := plain
	for !limited || !g.full() {
		e := r.splitter.next(c.data[c.lead+c.end.size:], d, how != unended)
		complete = e.size == 0
		if complete {
			break
		}
		isLast := c.end.size+e.size == d.Units.whole(len(c.data)-c.lead)
		e.more = e.more || (how == paused && len(e.text) > 0 && isLast)
		if d.misreads(e.text, r.charset) {
			g.undecodable++
			g.undecodableIn = f.Name
		}
		if c.from.HeadBytes == 0 {
			c.from.HeadBytes = min(e.size, markBytes)
			c.from.Head = hash(c.data[:c.from.HeadBytes])
		}
		if c.end.part == 0 || c.end.size == 0 { // after a pause, the writer may have begun a new entry
			headers = plain
			if l, ok := logline.GuessLevel(e.text); ok {
				if leveled[l] == nil {
					leveled[l] = append(plain[:2:2], batch.HeaderField{Key: logline.Severity, Value: []byte(l.String())})
				}
				headers = leveled[l]
			}
		}
		record := delivery.Record{Timestamp: g.time, Key: r.host, Value: e.text, Headers: headers}
		if c.end.part > 0 || e.more {
			record.Headers = append(slices.Clip(headers), batch.HeaderField{Key: logline.Part, Value: strconv.AppendInt(nil, int64(c.end.part+1), 10)})
		}
		c.end.size += e.size
		c.end.part++
		if !e.more {
			c.end.part = 0
		}
		g.bytes += max(e.size, len(e.text))
		if len(e.text) > 0 {
			c.end.records++
			c.end.last = e.text
			c.ends = append(c.ends, c.end)
			g.records = append(g.records, record)
		}
	}
	if c.end.size > 0 {
		g.chunks = append(g.chunks, c)
	}
	return complete
}

// replay returns the records from the files' progress to a position, as far as the files still exist.
func (r *follower) replay(to position, wall time.Time) []delivery.Record {
	g := &gathered{time: wall.UnixMilli()}
	for _, m := range to {
		if f := r.files[m.ID]; f != nil && f.content != nil && m.Offset > f.Offset {
			n := int(m.Offset - f.Offset)
			if c, err := r.load(f, f.progress, n); c != nil && err == nil && len(c.data)-c.lead == n && c.mark(cut{size: n}).Tail == m.Tail {
				c.from.format = m.format
				how := ended
				if m.Part > 0 {
					how = paused
				}
				r.split(g, f, c, how, false)
			}
			f.content.rest()
		}
	}
	return g.records
}
