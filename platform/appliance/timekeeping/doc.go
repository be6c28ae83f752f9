// Package timekeeping sets the appliance's clock.
//
//   - Start sets an implausible clock to the build time or the last saved time, whichever is later.
//     Many small machines have no RTC battery and boot in 1970. A saved time overrides a plausible
//     hardware clock only if that time was synchronised.
//   - Run polls NTP servers (RFC 5905), compares their responses, and corrects the clock. It steps
//     the clock at first and slews it later. The kernel then marks the clock as synchronised, which
//     platform/clock reads.
//   - Without NTP, Run follows the cluster's nodes that do have NTP, or takes the time from an
//     admin (fallback.go).
//
// One wrong server cannot set the clock: more than half of the responding servers must agree.
//
// Agree and Discipline are pure. Run uses its caller's goroutine, and starts others only while
// queries are in progress. All changes go through the Clock interface, so tests leave the real
// clock alone.
//
// Leap seconds are not announced to the kernel. The resulting one-second error is corrected like
// any other offset.
package timekeeping
