package task

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/limits"
)

// Report describes a running task.
type Report struct {
	// Summary is one line for people, such as "connected; 1,200 records to send, about 3 s".
	Summary string
	// Details is encoded as a JSON object. Its keys are in snake case.
	Details any
	// Findings are the problems that `cairn doctor` and the status show.
	Findings []Finding
}

// Finding is a problem of a connector. Its text says what is wrong and what to do. The runtime adds
// the connector's name.
type Finding struct {
	Code Code `json:"code"`
	// Subject tells a task's findings of one code apart, such as "topic/sensors". It may be empty. The
	// runtime puts "connector/NAME" in front.
	Subject string `json:"subject"`
	// Bad means that data is at risk, or that an operator must act. Other findings are notes.
	Bad  bool   `json:"bad"`
	Text string `json:"text"`
	// The runtime sets Effect and Records if the finding is a sum of incidents.
	Effect  Effect `json:"effect,omitempty"`
	Records int64  `json:"records,omitempty"`
	// BadAfter, unless it is zero, is how long a note may last before the runtime makes it bad.
	BadAfter time.Duration `json:"-"`
}

// Meters are the metrics of a task on one node. The counters start at zero with the node.
type Meters struct {
	// Inputs, Delivered and Filtered are the sums of the outcomes. Env.Settle increments them.
	Inputs, Delivered, Filtered atomic.Int64
	// Records and Bytes count what has been delivered. Bytes are those of keys and values.
	Records, Bytes atomic.Int64
	// DeadLetters counts the records in the dead letter topic. Env.DeadLetter increments it.
	DeadLetters atomic.Int64
	// Lost counts the records that are known to be lost, such as dropped datagrams or unsent records
	// that retention has deleted. Env.Incident increments it.
	Lost atomic.Int64
	// Repeated counts the records that may have been delivered twice. Env.Incident increments it.
	Repeated atomic.Int64
	// Retries counts the failed attempts to reach the remote system.
	Retries atomic.Int64
	// NetworkBytes counts the bytes sent to and received from the remote system.
	NetworkBytes atomic.Int64
	// BacklogRecords and BacklogBytes are gauges of what waits for delivery.
	BacklogRecords, BacklogBytes atomic.Int64
	// Connections is a gauge of the open connections to or from remote systems.
	Connections atomic.Int64

	mu     sync.Mutex // protects topics; nothing is called while it is held
	topics map[string]bool
}

// UseTopic records that the task reads or writes a topic of this cluster. A Producer calls it itself.
func (m *Meters) UseTopic(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.topics == nil {
		m.topics = map[string]bool{}
	}
	if len(m.topics) < limits.TaskTopicsMax {
		m.topics[name] = true
	}
}

// Topics returns the topics that the task has used, in order.
func (m *Meters) Topics() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.topics))
}

// ResetTopics forgets the topics that the task has used.
func (m *Meters) ResetTopics() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.topics = nil
}
