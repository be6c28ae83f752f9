// Package transforms tests transforms through the cairn binary: with kills, with steps that exceed
// their limits, in a sandbox, and beside other implementations of the steps. It installs what it
// needs, and the test of the sandbox needs root.
//
//	go test -tags transforms ./test/suites/transforms
//	go test -tags transforms ./test/suites/transforms -run '^$' -bench Streams -timeout 30m
package transforms
