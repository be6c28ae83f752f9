package api

import "time"

// The codes of the errors of an import from Kafka.
const (
	// CodeImportSuperseded means that another command has taken over, finished or canceled the import.
	CodeImportSuperseded = "import_superseded"
	// CodeImportOutdated means that the cluster's copy is not what the request expects. The client
	// requests the tails again, and continues from them.
	CodeImportOutdated = "import_outdated"
)

// ImportIDBytes is how many bytes of a topic's ID identify its copy. The cluster stores the rest for
// the command.
const ImportIDBytes = 24

// ImportCheck is the result of a dry run of an import from Kafka.
type ImportCheck struct {
	Notes   []string `json:"notes" doc:"What the admin should know, such as a reduced replication factor."`
	Unknown []string `json:"unknown" doc:"What may not fit, but cannot be checked in advance."`

	BatchBytesMax Int64    `json:"batch_bytes_max" doc:"The largest record batch that all nodes accept."`
	Protocols     []string `json:"protocols" doc:"The security protocols that this node accepts from Kafka clients on other machines."`
	Advertised    []string `json:"advertised" doc:"The addresses that the cluster's nodes advertise to Kafka clients, as host:port."`

	Unfinished *ImportProgress `json:"unfinished,omitempty" doc:"Describes the import that the cluster has begun, if any."`
	Topics     []ImportedTopic `json:"topics" doc:"The topics of that import, without their tails."`
}

// ImportProgress is what the cluster stores about an unfinished import, so that any command can
// continue it.
type ImportProgress struct {
	ClusterID string `json:"cluster_id" doc:"The ID of the source cluster."`
	Selection string `json:"selection" doc:"Identifies the selection of topics."`
	// CompleteAt is by the command's clock.
	CompleteAt time.Time `json:"complete_at" doc:"The copy lacks no tombstone that the source had at this time."`
}

// ImportTopics is the response to a request that creates the topics of an import.
type ImportTopics struct {
	Run    string          `json:"run" doc:"The token for the further requests of this command."`
	Topics []ImportedTopic `json:"topics" doc:"The topics, if the request has asked for their tails."`
	Notes  []string        `json:"notes" doc:"What has happened to the cluster's own topics."`
}

// ImportedTopic is the copy of one topic.
type ImportedTopic struct {
	Name  string       `json:"name"`
	ID    []byte       `json:"id" doc:"The ID that the topic had in the manifest. Other first 24 bytes start a new copy."`
	Tails []ImportTail `json:"tails,omitempty"`
}

// ImportTail describes the end of a partition's copy.
type ImportTail struct {
	End      Int64  `json:"end" doc:"The log end offset."`
	Offset   Int64  `json:"offset" doc:"The base offset of the last batch with records, or -1."`
	Checksum uint32 `json:"checksum" doc:"The checksum of that batch's content."`
}
