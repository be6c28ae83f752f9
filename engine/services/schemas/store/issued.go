package store

import (
	"context"
	"strconv"

	"cairn/engine/ensemble/znode"
)

// issuedPath has the highest ID that the topic has ever had, in decimal. Records keep their IDs if the
// topic is damaged or deleted, so the topic alone cannot say which IDs are free.
const issuedPath = znode.PathCairn + "/highest-schema-id"

// promptRecordsMax is how many IDs between two polls are recorded before their response. The poll
// records the rest, so that a bulk import does not double its disk writes.
const promptRecordsMax = 16

// Issued returns the highest ID that this cluster has recorded, or 0. A state that is read afterwards
// has reached that ID, unless the topic has lost records.
func (s *Store) Issued() (int32, error) {
	data, err := s.deps.Tree.Read(issuedPath)
	return parseID(data), err
}

// RecordIssued raises the result of Issued to an ID that is in the topic. Each poll calls it.
func (s *Store) RecordIssued(ctx context.Context, id int32) error {
	s.unpolled.Store(0)
	return s.raiseIssued(ctx, id)
}

func (s *Store) raiseIssued(ctx context.Context, id int32) error {
	return s.update(ctx, issuedPath, func(z stored) []byte {
		if parseID(z.data) >= id {
			return nil
		}
		return strconv.AppendInt(nil, int64(id), 10)
	})
}

func parseID(data []byte) int32 {
	id, _ := strconv.ParseInt(string(data), 10, 32) // 0 without the znode
	return int32(id)
}
