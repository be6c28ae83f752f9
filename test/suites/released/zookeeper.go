package main

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"cairn/test/znodes"
)

const (
	sessionTimeout = 20 * time.Second
	znodesCount    = 300
	znodeUser      = "user:secret"
	dataRoot       = "/data"
	sequenceRoot   = dataRoot + "/queue"
)

// writeZooKeeper fills a tree with one of everything that a ZooKeeper client can leave there.
func writeZooKeeper(c *zk.Conn) error {
	open := zk.WorldACL(zk.PermAll)
	var failures []error
	create := func(at, data string, flags int32, acl []zk.ACL) {
		if _, err := c.Create(at, []byte(data), flags, acl); err != nil {
			failures = append(failures, fmt.Errorf("create %s: %w", at, err))
		}
	}
	create(dataRoot, "", 0, open)
	create(sequenceRoot, "", 0, open)
	for i := range znodesCount {
		create(fmt.Sprintf("%s/%03d", dataRoot, i), fmt.Sprintf("data of %d", i), 0, open)
	}
	for i := range 7 {
		_, err := c.Set(dataRoot+"/000", fmt.Appendf(nil, "version %d", i+1), int32(i))
		create(sequenceRoot+"/item-", "", zk.FlagSequence, open)
		failures = append(failures, err)
	}
	failures = append(failures, c.Delete(sequenceRoot+"/item-0000000006", -1), c.Delete(dataRoot+"/001", 0), c.AddAuth("digest", []byte(znodeUser)))
	create(dataRoot+"/secret", "for user", 0, zk.DigestACL(zk.PermAll, "user", "secret"))
	create(dataRoot+"/mixed", "for some", 0, append(zk.WorldACL(zk.PermRead), zk.ACL{Perms: zk.PermAll, Scheme: "ip", ID: "127.0.0.1"}))
	create(dataRoot+"/ephemeral", "of a session", zk.FlagEphemeral, open)
	_, err := c.SetACL(dataRoot+"/002", zk.WorldACL(zk.PermRead), 0)
	failures = append(failures, err)
	_, err = c.CreateContainer(dataRoot+"/container", nil, zk.FlagContainer, open)
	failures = append(failures, err)
	create(dataRoot+"/container/child", "", 0, open)
	_, err = c.Multi(&zk.CreateRequest{Path: dataRoot + "/multi", Acl: open}, &zk.SetDataRequest{Path: dataRoot + "/003", Data: []byte("multi"), Version: 0})
	return errors.Join(append(failures, err)...)
}

// readZooKeeper asks for every znode of users, with its stat and ACL.
func readZooKeeper(c *zk.Conn) (Facts, error) {
	f := Facts{}
	if _, err := c.Sync("/"); err != nil {
		return nil, fmt.Errorf("sync: %w", err)
	}
	return f, f.walk(c, "/")
}

// walk reads what is below a znode, except for what belongs to the servers.
func (f Facts) walk(c *zk.Conn, at string) error {
	children, _, err := c.Children(at)
	if err != nil {
		return fmt.Errorf("children of %s: %w", at, err)
	}
	for _, child := range children {
		child = path.Join(at, child)
		if child == "/cairn" || child == "/zookeeper" {
			continue
		}
		data, stat, err := c.Get(child)
		if err != nil {
			return fmt.Errorf("get %s: %w", child, err)
		}
		acl, _, err := c.GetACL(child)
		if err != nil {
			return fmt.Errorf("ACL of %s: %w", child, err)
		}
		f["znode "+child] = fmt.Sprintf("%q, %+v, %+v", data, *stat, acl)
		if err := f.walk(c, child); err != nil {
			return err
		}
	}
	return nil
}

// nextSequence makes a sequential znode. Its number must follow those that were given, also where a
// znode was deleted.
func nextSequence(c *zk.Conn, want int) error {
	made, err := c.Create(sequenceRoot+"/item-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))
	if err != nil {
		return fmt.Errorf("create a sequential znode: %w", err)
	}
	if number := strings.TrimPrefix(made, sequenceRoot+"/item-"); number != fmt.Sprintf("%010d", want) {
		return fmt.Errorf("the next sequential znode has number %s, want %d", number, want)
	}
	return nil
}

// connect opens a session that tries all servers until one is there.
func connect(servers []string) (*zk.Conn, error) {
	return znodes.Connect(sessionTimeout, nil, servers...)
}
