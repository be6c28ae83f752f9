// Package slow checks that real nodes keep serving on slow or hung hardware: with a frozen disk, a
// small share of a core, a memory limit, few file descriptors or a link that drops packets.
//
// The suite is behind the build tag slow, and needs root, loop devices and cgroups:
//
//	go test -tags slow ./test/suites/slow
//	go test -tags slow ./test/suites/slow -run '^$' -bench . -benchtime 1x -timeout 1h
//
// Benchmarks compare with release 3a362fa. The suite builds it, unless TEST_CAIRN_BINARY_3a362fa
// names a binary.
package slow
