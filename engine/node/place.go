package node

import (
	"errors"
	"fmt"
	"path"

	"cairn/engine/broker"
	"cairn/engine/datadir"
	"cairn/engine/formation"
	"cairn/engine/internal/smallfile"
	"cairn/engine/link"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// placement applies and writes cluster.json.
type placement struct{ *Node }

// take has the box be what it was told when it joined, unless its settings say who the others
// are. The data directory is locked.
func (n placement) take() error {
	if n.cfg.Ensemble != nil || n.byFile() {
		return nil
	}
	name := path.Join(n.cfg.Data, placeFile)
	b, err := clusterFile.Read(n.deps.FS, n.cfg.Data)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	var p formation.Place
	if err == nil {
		p, err = formation.ParsePlace(b)
	}
	if err == nil && p.Anew {
		p.Anew = false
		void, failed := n.beginAnew(p)
		if err = failed; void && err == nil {
			return nil
		}
	}
	if err == nil {
		n.cfg.Ensemble, err = p.Ensemble()
	}
	if err != nil {
		return fmt.Errorf("read %s, which says to which cluster this node belongs: %w", name, err)
	}
	n.keys.told, n.place = keysOf(p), p
	n.keys.now = n.keys.told
	if n.copied.Store(p.Copy); p.Copy {
		n.cfg.Kafka, n.cfg.ZooKeeper = nil, nil
	}
	n.founding.Store(p.Founding && n.cfg.Secret != nil)
	if n.deps.Networks != nil {
		n.where = &whereabouts{Node: n.Node, config: n.cfg.Ensemble.Servers}
	}
	return nil
}

func keysOf(p formation.Place) link.Keys {
	k := link.Keys{Of: map[uint64]identity.Public{}, Only: len(p.Keys) > 0}
	for server, text := range p.Keys {
		var key identity.Public
		if key.UnmarshalText([]byte(text)) == nil {
			k.Of[server] = key
		}
	}
	return k
}

// beginAnew removes what the machine held while it was alone, and then writes down its place. Files
// that are not the node's stay, such as data that were set aside. Clients were served until a
// moment ago, or for long where another setting hid the place: a machine that somebody uses keeps
// what it has, and its place is void.
func (n placement) beginAnew(p formation.Place) (void bool, err error) {
	fs, held := n.deps.FS, path.Join(n.cfg.Data, ensembleDir)
	names := []string{ensembleDir, broker.TopicsDir, spoolDir, datadir.File}
	copied, err := n.setCopyAside(names)
	if err != nil {
		return false, err
	}
	if _, err := fs.Stat(held); err == nil && !copied {
		used, err := n.isUsed()
		if err != nil || used {
			if err == nil {
				err = errors.Join(fs.Remove(path.Join(n.cfg.Data, placeFile)), fs.SyncDir(n.cfg.Data))
			}
			return true, err
		}
		if err := fs.Rename(held, held+goneSuffix); err != nil { // what is removed in part is not to be looked at
			return false, err
		}
	}
	for _, name := range append(names, ensembleDir+goneSuffix) {
		if err := vfs.RemoveAll(fs, path.Join(n.cfg.Data, name)); err != nil {
			return false, err
		}
	}
	return false, writePlace(n.files, p)
}

// goneSuffix is added to the name of a directory that is being removed.
const goneSuffix = ".gone"

func writePlace(files *smallfile.Dir, p formation.Place) error {
	b, err := p.Marshal()
	if err != nil {
		return err
	}
	return files.Write(clusterFile, b)
}
