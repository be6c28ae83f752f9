// Package schemadata tests records that have schemas, on real nodes: the commands, the records API,
// the steps decode and encode, and links that mirror a registry or translate its IDs.
//
//	go test -tags schemadata ./test/suites/schemadata -schemadata.faults 30
package schemadata
