// Package notify tests notifications on real processes: without a quorum, on full and hung disks,
// across restarts and outages of the webhook, and during rolling upgrades. The suite site checks
// the time from each of its faults to the message.
//
// The suite is behind the build tag notify, and needs root. Its tests mostly wait:
//
//	go test -tags notify ./test/suites/notify -parallel 8
package notify
