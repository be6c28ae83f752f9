package spool

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/znode"
)

// Subtree is a subtree of /cairn that is included in backups. /cairn holds cairn's internal znodes,
// and most of them are not backed up. The children of a Subtree hold data that users created
// through APIs other than ZooKeeper's, such as Kafka ACLs.
type Subtree struct {
	Path string
	// Users is true for the subtree that holds user accounts. Accounts are backed up only on
	// request. A restore never deletes an account, because the account may belong to the user who
	// is restoring.
	Users bool
	// Guarded reports whether the cluster allows only an authenticated admin to restore. If it does
	// not, a backup that contains this subtree is rejected, because any client could use such a
	// backup to change permissions. If Guarded is nil, the subtree can always be restored.
	Guarded func() bool
}

// own returns the internal znodes (under /cairn) to include in a backup: the children of the
// subtrees in Config.Subtrees. User accounts are included only if the users argument is true.
func (s *Spool) own(users bool) (own []dump.Own, err error) {
	for _, subtree := range s.cfg.Subtrees {
		if subtree.Users && !users {
			continue
		}
		for child, data := range s.children(subtree.Path, &err) {
			own = append(own, dump.Own{Path: child, Data: data})
		}
	}
	slices.SortFunc(own, func(a, b dump.Own) int { return bytes.Compare([]byte(a.Path), []byte(b.Path)) })
	return own, err
}

// children returns the data of a subtree's children, keyed by path.
func (s *Spool) children(subtree string, err *error) map[string][]byte {
	found := map[string][]byte{}
	failed := s.cfg.Ensemble().View(func(t *znode.Tree, _ *ensemble.Watches) {
		t.Walk(subtree, func(p string, data []byte, _ jute.Stat) bool {
			if path.Dir(p) == subtree {
				found[p] = data
			}
			return true
		})
	})
	*err = errors.Join(*err, failed)
	return found
}

// mayPutOwn checks that the /cairn znodes from a backup may be restored. It returns an error if a
// znode is outside the subtrees in Config.Subtrees, or if its subtree requires admin authentication
// and the cluster does not enforce that (Subtree.Guarded).
func (s *Spool) mayPutOwn(own []dump.Own) error {
	for _, o := range own {
		i := slices.IndexFunc(s.cfg.Subtrees, func(r Subtree) bool { return path.Dir(o.Path) == r.Path && path.Clean(o.Path) == o.Path })
		if i < 0 {
			return &zkadmin.Refusal{Status: http.StatusBadRequest, Err: fmt.Errorf("the backup contains %.100q, which is internal cluster state and cannot be restored", o.Path)}
		}
		if guarded := s.cfg.Subtrees[i].Guarded; guarded != nil && !guarded() {
			return &zkadmin.Refusal{Status: http.StatusForbidden, Err: errors.New("the backup contains ACLs or users, but this cluster does not require authentication: " +
				"create an admin first (cairn user create NAME --role admin), so that only admins can restore permissions")}
		}
	}
	return nil
}

const (
	// ownTries is the maximum number of attempts to restore a subtree of /cairn. An attempt fails
	// if the subtree is modified concurrently.
	ownTries = 10
	// ownOpsMax and ownBytesMax limit one log entry that restores /cairn znodes: the number of
	// operations, and the bytes of paths and data.
	ownOpsMax   = 500
	ownBytesMax = 256 << 10
)

// putOwn restores the internal znodes from a backup, such as Kafka ACLs. It restores each subtree
// in Config.Subtrees for which the backup has at least one znode. It leaves the other subtrees
// unchanged instead of emptying them, because deleting all ACLs could open the cluster to every
// client.
func (s *Spool) putOwn(own []dump.Own) error {
	for _, subtree := range s.cfg.Subtrees {
		want := map[string][]byte{}
		for _, o := range own {
			if path.Dir(o.Path) == subtree.Path {
				want[o.Path] = o.Data
			}
		}
		if len(want) == 0 {
			continue
		}
		if err := s.fill(subtree, want); err != nil {
			return fmt.Errorf("the znodes were restored, but %s was not; run the restore again: %w", subtree.Path, err)
		}
	}
	return nil
}

func (s *Spool) fill(subtree Subtree, want map[string][]byte) (err error) {
	for range ownTries {
		err = nil
		ops := []jute.Op{{Type: znode.OpEnsure, Path: subtree.Path}}
		have := s.children(subtree.Path, &err)
		if err != nil {
			return err
		}
		for p := range have {
			if _, stays := want[p]; !stays && !subtree.Users {
				ops = append(ops, jute.Op{Type: jute.OpDelete, Path: p, Version: -1})
			}
		}
		for p, data := range want {
			if old, there := have[p]; !there {
				ops = append(ops, jute.Op{Type: jute.OpCreate2, Path: p, Data: data, ACL: openACL})
			} else if !bytes.Equal(old, data) {
				ops = append(ops, jute.Op{Type: jute.OpSetData, Path: p, Data: data, Version: -1})
			}
		}
		if err = s.change(ops); err == nil || !errors.Is(err, errConflict) {
			return err
		}
	}
	return err
}

var openACL = []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "world", ID: "anyone"}}}

// errConflict means that the subtree was modified concurrently.
var errConflict = errors.New("the znodes were modified concurrently")

// change applies ops in batches that fit in one log entry.
func (s *Spool) change(ops []jute.Op) error {
	for len(ops) > 0 {
		n, size := 0, 0
		for n < len(ops) && n < ownOpsMax && (n == 0 || size < ownBytesMax) {
			size += len(ops[n].Path) + len(ops[n].Data)
			n++
		}
		done := make(chan error, 1)
		e := znode.Entry{Kind: znode.KindMulti, Flags: znode.FlagInternal, Ops: ops[:n]}
		s.cfg.Ensemble().Propose(ensemble.Write{Entry: e}, func(out ensemble.Applied, err error) {
			if err == nil && out.Err != 0 {
				err = fmt.Errorf("%w: %w", errConflict, out.Err)
			}
			done <- err
		})
		if err := <-done; err != nil {
			return err
		}
		ops = ops[n:]
	}
	return nil
}
