// Package summaries tests `cairn summarize` on real nodes: against DuckDB on seeded topics, with
// schemas and open transactions, and at the limit of a node with 64 MiB. Its benchmark compares the
// CPU time with that of kcat and jq. The limit and the benchmark need root, for cgroups.
//
//	go test -tags summaries ./test/suites/summaries -summaries.topics 1000
//	go test -tags summaries ./test/suites/summaries -run '^$' -bench . -benchtime 3x
package summaries
