package node

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"syscall"

	"cairn/engine/broker"
	"cairn/engine/control/zkconfig"
	"cairn/engine/control/zkservice"
	"cairn/engine/kafka/settings"
	"cairn/engine/services"
	"cairn/engine/storage/datadir"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// Checked is what Check returns for a valid Config.
type Checked struct {
	// Listeners are the addresses that the node must be able to listen on, by setting name.
	Listeners map[string]string
	// Ignored lists the settings in the [kafka] section and in zoo.cfg that cairn ignores.
	Ignored []settings.IgnoredSetting
	// Warnings are problems that do not prevent the node from starting.
	Warnings []string
}

// CheckConnectors is the part of Check that validates Config.Connectors.
func CheckConnectors(cfg Config) error {
	_, err := checkServices(&cfg)
	return err
}

func checkServices(cfg *Config) (warnings []string, _ error) {
	return services.Check(cfg.services(), cfg.Kafka != nil)
}

// Check validates a configuration and the files that it names, in the same way as Open. It writes
// nothing, takes no lock and opens no port, so it works while the node runs. A data directory whose
// identity cannot be read is treated as new.
func Check(cfg Config, fs vfs.FS) (Checked, error) {
	n := newNode(cfg, Deps{FS: fs, Observer: observe.Discard()})
	warnings, servicesErr := checkServices(&cfg)
	c := Checked{Listeners: map[string]string{}, Warnings: warnings}
	if err := errors.Join(n.checkDataDir(), n.checkZooKeeperData(), n.checkIdentity(), servicesErr); err != nil {
		return c, err
	}
	if err := n.checkZooCfg(); err != nil {
		return c, err
	}
	c.Ignored = zkconfig.Ignored(cfg.zooCfg(), n.id.Strict)
	if cfg.ZooKeeper != nil {
		zk := n.zooKeeperConfig()
		warnings, err := zkservice.Check(zk)
		if err != nil {
			return c, err
		}
		c.Warnings = append(c.Warnings, warnings...)
		c.Listeners["zookeeper-listen"], c.Listeners["secureClientPort"] = zk.Listen, zk.SecureAddress()
	}
	if cfg.Kafka != nil {
		resolved, err := broker.Check(*cfg.Kafka, n.id.Number, n.id.Strict)
		warnings, dirsErr := n.checkLogDirs()
		if err := errors.Join(err, cmp.Or(n.checkSystem(), dirsErr)); err != nil {
			return c, err
		}
		c.Warnings = slices.Concat(c.Warnings, warnings, resolved.Warnings)
		c.Ignored = append(c.Ignored, resolved.Ignored...)
		for _, l := range resolved.Listeners {
			c.Listeners["Kafka's listener "+l.Name] = l.Listen
		}
	} else if err := n.checkSystem(); err != nil {
		return c, err
	}
	if cfg.SchemaRegistry != "" {
		c.Listeners["schema-registry-listen"] = cfg.SchemaRegistry
	}
	if !cfg.MayLack(cfg.HTTP) {
		c.Listeners["http-listen"] = cfg.HTTP
	}
	for i, address := range cfg.MQTT.Listen {
		c.Listeners[fmt.Sprint("entry ", i+1, " of mqtt-listen")] = address
	}
	if cfg.Ensemble != nil {
		c.Listeners["link-listen"] = cfg.Ensemble.Listen
	}
	return c, nil
}

// checkLogDirs finds log directories whose path, or a parent of it, is not a directory. That is a
// warning if another log directory is usable, and an error otherwise.
//
// Another owner is only a warning on a member of a cluster, which learns its cluster's ID at the start.
func (n *Node) checkLogDirs() (warnings []string, _ error) {
	fs, dirs := n.deps.FS, n.cfg.logDirs()
	if err := n.checkOwner(""); err != nil {
		if !n.mayBeMember() {
			return nil, err
		}
		warnings = append(warnings, "unless this node replaces a node of the same cluster, it will not start: "+err.Error())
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

// checkIdentity sets n.id to the identity (such as the node ID) that openData would read from the
// data directory or create there. It writes nothing.
func (n *Node) checkIdentity() error {
	id, err := datadir.Read(n.deps.FS, n.cfg.Data)
	if errors.Is(err, datadir.ErrNewer) {
		return err
	}
	if errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("data directory %s: a file is in the way of %s: part of that path is not a directory", n.cfg.Data, path.Join(n.cfg.Data, datadir.File))
	}
	n.id = id
	n.id.Strict = id.Strict || id.Number == 0 || n.cfg.EnforceSettings
	e := n.cfg.Ensemble
	if e == nil || e.NodeID == 0 {
		return nil
	}
	if n.id.Number = int32(e.NodeID); id.Number != 0 && id.Number != n.id.Number {
		return wrongDirError(n.cfg.Data, id.Number, n.id.Number)
	}
	return nil
}
