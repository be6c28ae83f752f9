package cluster

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"net"
	"path"
	"slices"
	"time"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/link"
	"cairn/engine/storage/datadir"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// IsListedMember reports whether a data directory belongs to a member of a cluster that lists its
// members in the nodes' settings. Such a directory has the member.json that every member has in its
// ensemble directory, but no cluster.json.
func IsListedMember(fs vfs.FS, dir, ensembleDir string) bool {
	if _, err := fs.Stat(path.Join(dir, ensembleDir, membership.Protected.Name)); err != nil {
		return false
	}
	_, err := fs.Stat(path.Join(dir, StateFile.Name))
	return errors.Is(err, vfs.ErrNotExist)
}

// Origin says where the data directory of a node with a static list comes from.
type Origin uint8

const (
	// OriginNew is the directory of a node that has not been a member yet.
	OriginNew Origin = iota
	// OriginLoopback is the directory of a member of a list on loopback, whose nodes do not
	// authenticate each other.
	OriginLoopback
	// OriginNetwork is the directory of any other member.
	OriginNetwork
)

// OriginOf reads a data directory, and writes nothing. The directory of an earlier release, and one
// with a damaged file, count as OriginNetwork if they have a member.json.
func OriginOf(fs vfs.FS, dir, ensembleDir string) Origin {
	b, err := membership.Protected.Read(fs, path.Join(dir, ensembleDir))
	if errors.Is(err, vfs.ErrNotExist) {
		return OriginNew
	}
	var disk membership.Disk
	id, idErr := datadir.Read(fs, dir)
	if err != nil || idErr != nil || !id.NetworkRule || json.Unmarshal(b, &disk) != nil {
		return OriginNetwork
	}
	var keys link.Keys
	if json.Unmarshal(disk.Keys, &keys) == nil && keys.Only {
		return OriginNetwork
	}
	stored, _ := quorum.ParseConfig(disk.Servers) // the ensemble wrote this text, so it is valid
	switch {
	case len(stored.Servers) == 0:
		return OriginNew
	case onNetwork(stored):
		return OriginNetwork
	}
	return OriginLoopback
}

// onNetwork reports whether any member has an address other than loopback.
func onNetwork(c quorum.Config) bool {
	return slices.ContainsFunc(c.Servers, func(s quorum.Server) bool { return s.Host != "localhost" && !net.ParseIP(s.Host).IsLoopback() })
}

// inquiryTimeout limits RunningMembers.
const inquiryTimeout = 3 * time.Second

// RunningMembers asks the other nodes of a static list for the members of their cluster. The result
// is empty if no member responds to an unknown key. It opens no listener and writes nothing, on any
// node.
func RunningMembers(e *formation.Ensemble, dial Dial) (quorum.Config, error) {
	key, err := identity.NewKey(rand.Reader)
	if err != nil {
		return quorum.Config{}, err
	}
	l, err := link.New(link.Config{
		NodeID: e.NodeID, Cluster: e.Cluster, Peers: e.Peers, Key: &key,
		MessageBytesMax: link.RequestBytesMax, StreamBytesMax: 1, QueueMax: 1, QueueBytesMax: link.RequestBytesMax,
	}, link.Deps{Dial: dial})
	if err != nil {
		return quorum.Config{}, err
	}
	defer func() { _ = l.Close() }() // it has no listener that could fail to close
	responses := make(chan quorum.Config, len(e.Peers))
	for node := range e.Peers {
		go func() {
			b, _ := l.Request(link.Raft, node, membership.Inquiry(e.NodeID)) // an error counts as no member
			responses <- membership.ParseInquiry(b)
		}()
	}
	var newest quorum.Config
	timeout := time.After(inquiryTimeout)
	for range e.Peers {
		select {
		case c := <-responses:
			if len(c.Servers) > 0 && (len(newest.Servers) == 0 || c.Version > newest.Version) {
				newest = c
			}
		case <-timeout:
			return newest, nil
		}
	}
	return newest, nil
}
