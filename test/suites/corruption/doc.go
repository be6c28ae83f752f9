// Package corruption flips bits in all kinds of files of three real nodes, while they run and while
// they are down, and checks that `cairn scrub` alone leaves every replica with the right records.
// Another test damages the commit journals of running and of crashed nodes. A benchmark
// compares producers' latency with and without a scrub.
//
// The suite is behind the build tag corruption:
//
//	go test -tags corruption ./test/suites/corruption -v                      # 100 flips; -flips.seed repeats a run
//	go test -tags corruption ./test/suites/corruption -run NONE -bench Scrub  # the 99th percentile, as a ratio
package corruption
