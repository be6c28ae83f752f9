// Package summaryfmt declares the lines of GET /api/v1/topics/{topic}/summary/stream, which
// client.Stream reads. It is pure.
package summaryfmt

import "cairn/engine/api"

// SummaryEvent is one line of a summary's stream, and has exactly one member. The lines are
// Progress while the node reads, Columns, the result as Rows or Text, and Report. A stream that
// ends without a Report is incomplete.
type SummaryEvent struct {
	Progress *SummaryProgress `json:"progress,omitempty"`
	Columns  []SummaryColumn  `json:"columns,omitempty"`
	Rows     [][]*string      `json:"rows,omitempty" doc:"With format=cells: the next rows. Numbers are strings, so that they keep every digit. Null stands for the records without that key, header or field."`
	Text     string           `json:"text,omitempty" doc:"With format=csv or jsonl: the next piece of the file."`
	Report   *SummaryReport   `json:"report,omitempty" doc:"The last line. Without it, the result is incomplete."`
}

// SummaryProgress says how much has been read.
type SummaryProgress struct {
	Records api.Int64 `json:"records"`
	Bytes   api.Int64 `json:"bytes" doc:"Of keys, values and headers, after decompression."`
	Done    float64   `json:"done" doc:"The fraction of the offsets, from 0 to 1."`
}

// The types of columns.
const (
	Time   = "time"
	Text   = "text"
	Number = "number"
)

// SummaryColumn describes a column. The names of a summary's columns are distinct.
type SummaryColumn struct {
	Name string `json:"name"`
	Type string `json:"type" enum:"time,text,number"`
}

// SummaryReport says what a summary covers, and what it leaves out.
type SummaryReport struct {
	Rows           api.Int64     `json:"rows"`
	ScannedRecords api.Int64     `json:"scanned_records"`
	MatchedRecords api.Int64     `json:"matched_records" doc:"The records of the period that pass the filters."`
	Skipped        []SummarySkip `json:"skipped"`
	Notes          []string      `json:"notes" doc:"Sentences for people: one for each entry of skipped, and any other warnings."`
}

// SummarySkip counts the records that were skipped for one reason.
type SummarySkip struct {
	Field     *string   `json:"field,omitempty" doc:"The field that has no value in these records. Absent if the whole records were skipped."`
	Reason    string    `json:"reason" doc:"For a field: missing, null, not_a_number, out_of_range or duplicate. For whole records: tombstone, not_json, undecodable, unreadable, filter_failed, no_time or duplicate."`
	Count     api.Int64 `json:"count"`
	Partition int32     `json:"partition" doc:"Of the first such record."`
	Offset    api.Int64 `json:"offset"`
}
