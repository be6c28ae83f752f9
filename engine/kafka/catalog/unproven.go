package catalog

// Unproven marks the elections of a partition whose winner was not known to have every committed
// record. It stays until all replicas are in sync again. The zero value marks no election.
type Unproven struct {
	// Epoch is the leader epoch of the latest such election.
	Epoch int32 `json:"epoch"`
	// Offset is the lowest log end offset that a winner had, or 0 if that is unknown. LastEpoch is
	// the lowest leader epoch of a winner's last record.
	Offset    int64 `json:"offset"`
	LastEpoch int32 `json:"last_epoch"`
	// Compared is true if each winner was compared with another replica, but not with all. It then
	// lacks committed records only if two nodes are faulty.
	Compared bool `json:"compared,omitempty"`
	// Later, unless nil, marks only the elections after the leader epoch After. These fields need no
	// feature gate: a node that ignores or drops them distrusts more leaders, never fewer.
	After int32     `json:"after,omitempty"`
	Later *Unproven `json:"later,omitempty"`
}

// With adds the mark of a later election. It keeps the last two elections apart from the others.
func (u Unproven) With(election Unproven) Unproven {
	if u.Epoch == 0 {
		return election
	}
	all := Unproven{
		Epoch: election.Epoch, Offset: min(election.Offset, u.Offset),
		LastEpoch: min(election.LastEpoch, u.LastEpoch), Compared: election.Compared && u.Compared,
	}
	after, later := u.Epoch, election
	if u.Later != nil {
		after, later = u.After, u.Later.With(election)
	}
	if later.Later != nil && later.Later.Later != nil {
		after, later = later.After, *later.Later
	}
	if later != all {
		all.After, all.Later = after, &later
	}
	return all
}

// For returns the mark for a replica whose last record has the given leader epoch. That replica's
// log agrees with the winners of the elections up to that epoch, so they no longer concern it.
func (u Unproven) For(lastEpoch int32) Unproven {
	for u.Later != nil && lastEpoch >= u.After {
		u = *u.Later
	}
	return u
}
