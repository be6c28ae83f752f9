// Package delivery writes records to Kafka exactly once and in order, without transactions. It is
// an idempotent producer (KIP-98) that stores its identity, so that to the target a restart looks
// like a retry:
//
//  1. Build one batch for each target partition ([Encoder]).
//  2. Give it a producer ID and a sequence number ([Sender.Plan]). Store that [Plan] durably,
//     together with the range of the source that the batch holds.
//  3. Send it ([Sender.Send]). The next write of the state records the response.
//  4. After any failure, find out whether the batch has arrived ([Sender.Examine]). If it has not,
//     or if the target will recognize it, send it again with the same sequence numbers.
//  5. Plan further batches under a new producer ID. Two copies of a disk would otherwise share one,
//     and the target could drop the records of one as retries of the other.
//
// A previous owner of the state can send only what it has stored, and the target takes that once.
//
// Only one batch is in flight for each partition, because Kafka remembers only a producer's last
// batch across a restart. Step 4 looks before it sends, because Kafka forgets a producer one day
// after the timestamp of its last record. The rules of that step are pure (decide.go).
//
// [Writer] drives these steps for one partition. A Sender is not safe for concurrent use, and its
// goroutines end before its methods return. The package must not know where records come from.
package delivery
