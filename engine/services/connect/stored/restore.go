package stored

import "bytes"

// Restore is the value of task.RestoredKey: what only the restore knows, because topics can grow or be
// recreated before a task resumes.
type Restore struct {
	// Cluster is the ID of the cluster in which the task's state was written.
	Cluster string `json:"cluster"`
	// Topics has the users' topics, by name. In a very large cluster it lacks some.
	Topics map[string]RestoredTopic `json:"topics"`
}

// RestoredTopic describes a topic at the end of a restore.
type RestoredTopic struct {
	// ID is the new topic ID. Was is the ID in Restore.Cluster, or nil if the backup does not have it.
	ID  []byte `json:"id"`
	Was []byte `json:"was,omitempty"`
	// Ends has the log end offset of each partition.
	Ends []int64 `json:"ends"`
}

// After returns the value for a task that has not run since an earlier restore, and whose state
// therefore still refers to the cluster before that.
func (r Restore) After(earlier Restore) Restore {
	next := Restore{Cluster: earlier.Cluster, Topics: map[string]RestoredTopic{}}
	for name, t := range r.Topics {
		if old, ok := earlier.Topics[name]; !ok {
			t.Was = nil
		} else if bytes.Equal(old.ID, t.Was) {
			t.Was, t.Ends = old.Was, old.Ends
		}
		next.Topics[name] = t
	}
	return next
}
