// Package ageing compresses years of client churn into minutes: real nodes with --memory 64MiB,
// each in a control group of 128 MB, serve short-lived producers, single-use transactional ids,
// aborted transactions and throwaway groups, and are killed with SIGKILL throughout. A long-lived
// producer, a rarely active transactional producer and a consumer group run beside them, and must
// see no fatal error, no loss and no duplicate.
//
// The suite needs root for the control groups, and is behind the build tag ageing:
//
//	go test -tags ageing ./test/suites/ageing -v                              # short form
//	go test -tags ageing ./test/suites/ageing -v -ageing.nodes 3              # with followers and failover
//	go test -tags ageing ./test/suites/ageing -v -ageing.full -timeout 1h     # a million producers and ids
package ageing
