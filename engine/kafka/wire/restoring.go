package wire

// RestoringTag is the tagged field, without a value, with which a DescribeCluster response says that
// the cluster refuses clients until a restore or an import has finished. Other clients ignore it.
const RestoringTag = 10_000
