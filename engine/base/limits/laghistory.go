package limits

// The limits of the history of consumer lag. A series is the lag of one group in one topic, and
// takes up to 1.6 KB.
const (
	// LagSeriesMax is the maximum number of series on a node.
	LagSeriesMax = 1024
	// LagSeriesPerGroupMax keeps a group that reads very many topics from taking all series.
	LagSeriesPerGroupMax = 128
)
