package wire

// TimeTag is the tagged field with which a DescribeQuorum request asks for the cluster's time alone.
// It is empty in the request, and | Unix milliseconds int64 | in the response. Kafka and older
// releases ignore it, and describe the quorum.
const TimeTag = 10_000
