// Package quota implements Kafka's client quotas, which keep one client from starving the others.
// It determines which quota applies to a client and how long to throttle a client that exceeds it.
//
// Entities and their precedence are Kafka's (ClientQuotaManager). Unlike Kafka, which sums usage
// over time windows, the package tracks usage in a leaky bucket that drains at the quota's rate. A
// client that offers ten times its quota gets exactly the quota, plus a burst of at most half a
// second's worth.
//
// The package is pure: the caller supplies the current time.
//
//   - entity.go: quota types and entities (users, client ids, IP addresses)
//   - set.go: the set of all quotas, and their precedence
//   - meter.go: usage tracking and throttle times
package quota
