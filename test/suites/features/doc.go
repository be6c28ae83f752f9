// Package features times the commands, HTTP routes and connectors that handle many items, on a
// small and a ten times larger input, beside a peer or a floor. As root, it repeats the rows that
// wait for flushes on three nodes with the model SD card.
//
// Run all rows with `make bench ARGS='--only features'`, or select some by name:
//
//	TEST_CAIRN_BINARY=bin/cairn test/check/suite features -benchtime 1x -bench 'Features/produce'
//	TEST_CAIRN_BINARY=bin/cairn test/check/suite features -benchtime 1x -bench 'Card/apply'
package features
