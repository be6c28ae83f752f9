// Package outage measures how long running librdkafka, Java and franz-go clients wait when one of
// three nodes fails. Run it as root with `test/check/suite outage`.
package outage
