package wire

// KeyQueryTag is the tagged field in which a ListOffsets request carries a query of the key index,
// and in which each partition of the response carries the result. Kafka and older releases ignore it.
const KeyQueryTag = 10_000
