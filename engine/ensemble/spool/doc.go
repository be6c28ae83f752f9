// Package spool backs up and restores the tree of a running ensemble, for the HTTP API and the
// command line.
//
// A backup is written to a file first, so that the ensemble never waits for a slow client. An
// uploaded backup is read and validated completely first, because all of it is written to every
// node's log. One backup and one restore can run at a time, each on its caller's goroutine.
// Package dump defines the file formats.
package spool
