package node

import (
	"errors"
	"fmt"
	"path"
	"syscall"

	"cairn/engine/broker"
	"cairn/engine/broker/settings"
	"cairn/engine/datadir"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// Checked is what Check has derived from a valid Config.
type Checked struct {
	// Listeners are the addresses without which the node does not start, by the setting's name.
	Listeners map[string]string
	// Unkept are the settings of [kafka] and of a zoo.cfg that have no effect.
	Unkept []settings.Unkept
	// Warnings are faults with which the node still starts.
	Warnings []string
}

// Check runs the validation of Open on a configuration and on the files that it names. It writes
// nothing, takes no lock and opens no port, so it works beside a running node. A data directory
// whose identity cannot be read is treated as a new one.
func Check(cfg Config, fs vfs.FS) (Checked, error) {
	n := &Node{cfg: cfg, deps: Deps{FS: fs, Observer: observe.Discard()}}
	c := Checked{Listeners: map[string]string{}}
	if err := errors.Join(n.checkDirectory(), checkIdentity(n)); err != nil {
		return c, err
	}
	if err := n.heedFile(); err != nil {
		return c, err
	}
	c.Unkept = n.fileUnkept()
	if cfg.ZooKeeper != nil {
		if err := (secureDesk{n}).check(); err != nil {
			return c, err
		}
		c.Listeners["zookeeper-listen"] = cfg.ZooKeeper.Listen
		_, c.Listeners["secureClientPort"] = secureDesk{n}.security()
	}
	if cfg.Kafka != nil {
		resolved, err := broker.Check(*cfg.Kafka, n.id.Number, n.id.Strict)
		if err != nil {
			return c, err
		}
		if c.Warnings, err = checkLogDirs(cfg, fs); err != nil {
			return c, err
		}
		c.Unkept = append(c.Unkept, resolved.Unkept...)
		for _, l := range resolved.Listeners {
			c.Listeners["Kafka's listener "+l.Name] = l.Listen
		}
	}
	if !cfg.MayLack(cfg.HTTP) {
		c.Listeners["http-listen"] = cfg.HTTP
	}
	if cfg.Ensemble != nil {
		c.Listeners["link-listen"] = cfg.Ensemble.Listen
	}
	return c, nil
}

// checkLogDirs finds log directories that are files, or lie below one. That is an error only if no
// directory is left, because a node starts without one of several.
func checkLogDirs(cfg Config, fs vfs.FS) (warnings []string, _ error) {
	dirs, err := settings.LogDirsOf(cfg.Kafka.Settings)
	if err != nil {
		return nil, err
	}
	if len(dirs) == 0 {
		dirs = []string{path.Join(cfg.Data, broker.TopicsDir)}
	}
	var blocked []error
	for _, dir := range dirs {
		if info, err := fs.Stat(dir); errors.Is(err, syscall.ENOTDIR) || err == nil && !info.IsDir {
			err = fmt.Errorf("log directory %s: a file is in the way", dir)
			blocked, warnings = append(blocked, err), append(warnings, err.Error()+"; the node starts without this directory")
		}
	}
	if len(blocked) == len(dirs) {
		return nil, errors.Join(blocked...)
	}
	return warnings, nil
}

// checkIdentity sets the identity that openData would read or create.
func checkIdentity(n *Node) error {
	id, err := datadir.Read(n.deps.FS, n.cfg.Data)
	if errors.Is(err, datadir.ErrNewer) {
		return err
	}
	if errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("data directory %s: a file is in the way of %s", n.cfg.Data, path.Join(n.cfg.Data, datadir.File))
	}
	n.id = id
	n.id.Strict = id.Strict || id.Number == 0 || n.cfg.HeedSettings
	e := n.cfg.Ensemble
	if e == nil || e.Box == 0 {
		return nil
	}
	if n.id.Number = int32(e.Box); id.Number != 0 && id.Number != n.id.Number {
		return fmt.Errorf("the data in %s is server %d's, and this server is told to be %d: give each server its own directory", n.cfg.Data, id.Number, e.Box)
	}
	return nil
}
