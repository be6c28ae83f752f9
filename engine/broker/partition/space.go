package partition

// OpenTransactions is how many transactions have records in the log and no marker yet.
func (s *Producers) OpenTransactions() int { return len(s.open) }

// InSyncWithSpace is how many replicas in sync can take producers' records; of a leader.
func (s *State) InSyncWithSpace() int { return s.followers.inSync - s.followers.full }
