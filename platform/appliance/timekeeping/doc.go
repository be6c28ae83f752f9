// Package timekeeping sets the clock of a machine whose only program is cairn.
//
//   - Start gives a clock that cannot be right the time of the build, or the time last remembered,
//     whichever is later. Many small machines have no battery and begin in 1970. Only a remembered
//     time that was synchronised overrules a plausible hardware clock.
//   - Run asks NTP servers (RFC 5905), compares their answers, and corrects the clock. It steps the
//     clock at first and slews it later. The kernel then counts the clock as synchronised, which is
//     what platform/clock reads.
//   - Without NTP, Run follows the cluster's nodes that have it, or takes the time from an admin
//     (fallback.go).
//
// One wrong server does not decide: more than half of the servers that answer must agree.
//
// Agree and Discipline are pure rules. Run uses the goroutine of its caller, and others only while
// questions are under way. Nothing but a Clock changes the time, so that tests leave the machine's
// clock alone.
//
// The kernel is not told about leap seconds. The second that a clock is off after one is corrected
// like any other offset.
package timekeeping
