package limits

// The limits of the connectors that collect logs.
const (
	// SyslogMessageBytes is the size at which a syslog message is split into several records. It
	// holds the largest UDP datagram.
	SyslogMessageBytes = 64 << 10
	// SyslogBufferBytes is the buffer that each connection has. For a larger message, it borrows one
	// of a few buffers of SyslogMessageBytes.
	SyslogBufferBytes = 8<<10 + 64
	// LogEntryBytes is the size at which an entry of a file or of the journal is split into several
	// records. Converted from UTF-16, it still fits in a batch of Kafka's default size.
	LogEntryBytes = 256 << 10
	// JournalMessageBytes is the size at which a message of the journal is truncated. The whole entry
	// must be in memory, because the fields that its parts share can follow the message.
	JournalMessageBytes = 2 << 20
	// LogFieldsMax and LogFieldBytes limit the headers that hold an entry's structured data.
	LogFieldsMax  = 64
	LogFieldBytes = 4 << 10
	// LogBatchBytes and LogBatchRecords are the amounts at which a connector stops gathering entries,
	// and writes.
	LogBatchBytes   = 512 << 10
	LogBatchRecords = 8192
	// LogFilesMax is the number of files that one connector follows. Each takes a file descriptor.
	LogFilesMax = 512
	// LogBatchFiles is the number of files in one write. Their positions are saved in one commit.
	LogBatchFiles = 128
	// LogRotatedFilesMax is the number of rotated files that one connector recognizes by their content.
	// Each takes 21 bytes of its state.
	LogRotatedFilesMax = 8192
	// LogHistoryRecords is how many of a topic's last records are compared with a file that has become
	// shorter. Each takes 8 bytes of memory.
	LogHistoryRecords = 128 << 10
	// LogRestoredRecords is how many records of a backup are recognized when their source reads them
	// again.
	LogRestoredRecords = 32 << 10
	// JournalBootsMax is the number of boots for which a connector keeps a position in the journal.
	JournalBootsMax = 2048
	// RELPWindowMax is the number of unacknowledged messages at which a RELP connection is no longer
	// read. rsyslog sends 128 by default.
	RELPWindowMax = 1024
	// NodeLogBytes is how much of its own log a node keeps for connectors that have not read it yet.
	NodeLogBytes = 32 << 10
)
