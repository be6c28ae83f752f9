// Package recordinput has the flags that describe a file of records, and opens that file, for
// `cairn produce` and `cairn transform test`.
package recordinput
