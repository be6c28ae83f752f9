package api

// Record is a record of a topic.
type Record struct {
	Partition   int32          `json:"partition"`
	Offset      Int64          `json:"offset"`
	TimestampMs Int64          `json:"timestamp_ms"`
	Key         *Bytes         `json:"key,omitempty" doc:"Absent for a null key."`
	Value       *Bytes         `json:"value,omitempty" doc:"Absent for a tombstone. JSON is not parsed, so its numbers keep every digit. Binary data is base64 even if it is valid UTF-8."`
	Headers     []RecordHeader `json:"headers,omitempty"`
	SizeBytes   int32          `json:"size_bytes" doc:"The size of the key, the value and the headers, before truncation."`
	Truncated   bool           `json:"truncated,omitempty" doc:"The parameter truncate has cut the key, the value or a header short."`
	Unreadable  string         `json:"unreadable,omitempty" doc:"Why the key, the value and the headers are missing, if the record cannot be read."`
	KeySchema   *RecordSchema  `json:"key_schema,omitempty" doc:"With decode=true, if the key names a schema."`
	ValueSchema *RecordSchema  `json:"value_schema,omitempty" doc:"With decode=true, if the value names a schema."`
}

// RecordSchema is the schema that a key or value names. Without an Error, that key or value is JSON.
type RecordSchema struct {
	ID    int32  `json:"id,omitempty"`
	GUID  string `json:"guid,omitempty" doc:"Instead of the ID, if the record has a GUID."`
	Type  string `json:"type,omitempty" doc:"AVRO, PROTOBUF or JSON. Absent if the schema was not found."`
	Error string `json:"error,omitempty" doc:"Why the data cannot be decoded. The record then has the stored bytes."`
}

// RecordHeader is a header of a record.
type RecordHeader struct {
	Key   Bytes  `json:"key"`
	Value *Bytes `json:"value,omitempty" doc:"Absent for a null value."`
}

// KeyRecord is the last record of a key.
type KeyRecord struct {
	Record          Record  `json:"record" doc:"A tombstone has no value."`
	OtherPartitions []int32 `json:"other_partitions" doc:"Other partitions that have the key, because producers partition differently or partitions were added. The record is the one with the latest timestamp."`
}

// KeyHistory is a page of the records of a key.
type KeyHistory struct {
	Items []Record `json:"items" doc:"In offset order. If several partitions have the key, one partition follows another."`
	Next  string   `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}

// LogEntry is a record, read as a log entry.
type LogEntry struct {
	Partition   int32             `json:"partition"`
	Offset      Int64             `json:"offset"`
	TimestampMs Int64             `json:"timestamp_ms" doc:"The time of arrival, or the journal's own time."`
	Host        string            `json:"host,omitempty"`
	Severity    string            `json:"severity,omitempty" doc:"emerg, alert, crit, err, warning, notice, info or debug."`
	App         string            `json:"app,omitempty"`
	PID         string            `json:"pid,omitempty"`
	Message     Bytes             `json:"message" doc:"The record's value without its syslog header."`
	Fields      map[string]string `json:"fields,omitempty" doc:"The record's other headers."`
	Truncated   bool              `json:"truncated,omitempty" doc:"The parameter truncate has cut the value or a header short."`
	Unreadable  string            `json:"unreadable,omitempty" doc:"Why the contents are missing, if the record cannot be read."`
}

// LogPage is a page of log entries.
type LogPage struct {
	Items          []LogEntry `json:"items" doc:"In offset order within each partition. Partitions are merged by timestamp."`
	Next           string     `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page. A page can be empty and still have a next one."`
	Tail           string     `json:"tail,omitempty" doc:"On the first page: the cursor from which a tail continues after all pages."`
	Remaining      Int64      `json:"remaining" doc:"The number of offsets that later pages cover."`
	ScannedRecords Int64      `json:"scanned_records" doc:"The records read for this page, whether they matched or not."`
	Incomplete     string     `json:"incomplete,omitempty" doc:"Why selected entries may be missing, apart from those of later pages."`
	Warnings       []string   `json:"warnings,omitempty" doc:"Likely mistakes in the jq filter."`
}

// LogTailEvent is one line of a tail of log entries. The first line is sent at once, and may have
// no entries.
type LogTailEvent struct {
	Entries    []LogEntry `json:"entries"`
	Next       string     `json:"next" doc:"The cursor from which a new tail resumes after these entries."`
	Incomplete string     `json:"incomplete,omitempty" doc:"Why selected entries may be missing before these."`
}
