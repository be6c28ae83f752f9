package main

import "testing"

// Whoever writes without a key to a compacted topic is told that the key is missing.
func TestProduceWithoutAKey(t *testing.T) {
	t.Parallel()
	serveNode(t).report([]step{
		{line: "topic create prices --config cleanup.policy=compact"},
		{line: "produce prices 42", code: 1, errs: "no key"},
		{line: "produce prices 42 --compress gzip", code: 1, errs: "--key-separator"},
		{in: "apple:42\n", line: "produce prices --key-separator :", errs: "1 record acknowledged"},
	})
}
