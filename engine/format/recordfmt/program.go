package recordfmt

import "context"

// Program is a compiled jq expression, with the variables of a transform's jq step. It is not safe
// for concurrent use.
type Program interface {
	// Run returns the results for a record as JSON, or none if the record is filtered out. The record
	// needs a partition, an offset and a timestamp. A result is nil for a tombstone that stays null.
	// Unless ctx has ended, an error concerns only this record.
	Run(ctx context.Context, r Record) (results [][]byte, _ error)
	// Warnings describes the likely mistakes in the expression, judged by the records so far.
	Warnings() []string
}
