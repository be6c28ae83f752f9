package partition

// OpenTransactions is how many transactions have records in the log and no marker yet.
func (s *Producers) OpenTransactions() int { return len(s.open) }

// InSyncWithSpace returns the number of in-sync replicas that have disk space for produced records.
// It is valid only on a leader.
func (s *State) InSyncWithSpace() int { return s.followers.inSync - s.followers.full }
