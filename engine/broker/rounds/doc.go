// Package rounds lets the brokers of a cluster on slow storage handle small appends together. A
// commit there waits for more appends anyway, but each append costs a fetch, a write and a report
// on every follower. So every 20 ms, all brokers do this:
//
//  1. They handle the Produce requests that have arrived since the previous round.
//  2. After 1 to 4 ms, they respond to their followers' fetches.
//  3. After 3 to 10 ms, they commit their own and the fetched records at once.
//
// Only step 1 holds anything back for long, and only on connections that lose no throughput by it
// (producer.go). Whatever arrives after step 3 is replicated and committed at once.
//
// A broker that holds requests announces its phase, and all follow the announcer with the lowest id
// (schedule.go). Clocks are never compared. Rounds change nothing but timing, and each wait is
// fixed when it begins, so a faulty peer cannot delay a request by more than one round.
//
// The package owns no goroutine, and must know nothing of logs or the Kafka protocol.
package rounds
