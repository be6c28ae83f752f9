// Package site runs a whole site under a seeded schedule of faults. After each fault, package ledger
// checks that no record was lost, repeated or stuck without a finding. docs/testing.md describes the
// site and the faults.
//
// The suite is behind the build tag site, and needs root:
//
//	go test -tags site ./test/site                 # the run without faults, and seed 1
//	go test -tags site ./test/site -site.seeds 20
//
// Each run's goroutine injects the faults and audits. Feeds, links, the webhook and the console have
// their own goroutines, which end with the run.
package site
