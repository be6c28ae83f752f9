package limits

import "time"

// TransformPrefix begins the names of the topics and transactional IDs that transforms keep for
// themselves. Under ACLs, only admins can use such names.
const TransformPrefix = "__cairn_transform"

// Limits of transforms. A transform also counts towards ConnectorsMax.
const (
	// TransformsPerUserMax and ModelsPerUserMax limit what a user who is not an admin may own.
	TransformsPerUserMax = 8
	ModelsPerUserMax     = 8
	// ModelsMax is the maximum number of models in a cluster, and ModelsBytesMax that of their bytes.
	ModelsMax      = 64
	ModelsBytesMax = 256 << 20

	// TransformCallTime is the CPU time that the steps may take for one batch of records. A batch that
	// takes longer is repeated record by record, so this is also the limit for one record.
	TransformCallTime = time.Second
	// TransformLoadTime is the CPU time for loading a model, and for loading or saving the state.
	TransformLoadTime = 30 * time.Second
	// TransformStallTime is how long the node waits for a child process that gets no CPU time.
	TransformStallTime = 2 * time.Minute
	// TransformMessageBytesMax is the maximum size of a message from a child process.
	TransformMessageBytesMax = 8 << 20

	// PreviewRecordsMax and PreviewBytesMax limit both the input and the output of a preview.
	PreviewRecordsMax = 10_000
	PreviewBytesMax   = 4 << 20
	// PreviewTime is the longest that a preview runs.
	PreviewTime = 30 * time.Second
)

// Transform holds the limits of the transforms of one node.
type Transform struct {
	// RunningMax is the maximum number of transforms that run on the node, each with a child process.
	RunningMax int
	// HelpersMax is the maximum number of further child processes, for previews and validation.
	HelpersMax int
	// UploadsMax is the maximum number of models that are being uploaded. Like HelpersMax, it includes
	// one that is reserved for admins.
	UploadsMax int
	// ChildBytes is the memory that one child process may allocate.
	ChildBytes int64
}

// TransformOf returns the limits of a node's transforms. A typical child process takes a few megabytes.
// The kernel kills child processes first if several approach their limit together.
func TransformOf(l Limits) Transform {
	return Transform{RunningMax: int(clamp(l.Memory/(32<<20), 4, ConnectorsMax)), HelpersMax: 2, UploadsMax: 2, ChildBytes: int64(clamp(l.Memory/4, 96<<20, 256<<20))}
}
