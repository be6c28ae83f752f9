// Package sitefile tests `cairn export`, `diff` and `apply` on real processes: round trips, kills
// during an apply, and the initial file of a new, a joining and a replacement machine.
//
//	go test -tags sitefile ./test/suites/sitefile -v -sitefile.kills 100
package sitefile
