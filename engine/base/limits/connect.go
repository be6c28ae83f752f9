package limits

// Limits of connectors.
const (
	// ConnectorsMax is the maximum number of connectors in a cluster.
	ConnectorsMax = 64
	// ConnectorNameBytesMax is the maximum length of a connector's name.
	ConnectorNameBytesMax = 100
	// ConnectorSettingsMax is the maximum number of a connector's settings, and
	// ConnectorConfigBytesMax that of the bytes in their names and values.
	ConnectorSettingsMax    = 200
	ConnectorConfigBytesMax = 128 << 10

	// TaskStateKeysMax is the maximum number of keys in a task's state, and TaskStateBytesMax the
	// maximum size of all its values. TaskChangeBytesMax limits the values of one commit.
	TaskStateKeysMax   = 4096
	TaskStateBytesMax  = 2 << 20
	TaskChangeBytesMax = 512 << 10
	// TaskStateKeyBytesMax is the maximum length of a key of a task's state.
	TaskStateKeyBytesMax = 512
	// TaskTopicsMax is the maximum number of topics that a task's status lists.
	TaskTopicsMax = 1000
)

// Connect holds the limits of the connectors of one node.
type Connect struct {
	// TasksMax is the maximum number of tasks that run on the node.
	TasksMax int
	// TaskBytes is the memory that one task may fill with records.
	TaskBytes int
}

// ConnectOf returns the limits of a node's connectors. Together, the tasks may buffer a quarter of
// the node's memory, or 32 MiB if that is more.
func ConnectOf(l Limits) Connect {
	bytes := clamp(l.Memory/64, 4<<20, 16<<20)
	return Connect{TasksMax: int(clamp(l.Memory/4/bytes, 8, ConnectorsMax)), TaskBytes: int(bytes)}
}
