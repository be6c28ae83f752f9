// Package summary computes the count, minimum, maximum, mean, sum, first and last value of numeric
// fields, for each interval of time and group of records.
//
// It computes in decimal, with the digits that the records have. So a sum has no rounding error,
// and does not depend on the order of the records. Every record that adds nothing to a result is
// counted, with the reason.
//
// A [Builder] takes the records, and returns a [Result]. It does no I/O, reads no clock, and
// belongs to one goroutine. Only [Memory] is shared between summaries.
package summary
