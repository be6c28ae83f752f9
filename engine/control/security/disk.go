package security

import (
	"encoding/json"
	"errors"
	"fmt"

	"cairn/engine/auth/policy"
	"cairn/engine/storage/datadir"
	"cairn/engine/storage/smallfile"
	"cairn/platform/vfs"
)

// File is a node's copy of the policy. It exists only in a cluster that has had a policy, on a node
// that has joined a cluster while it was stopped, and on one that has awaited its cluster's migration.
var File = smallfile.File{
	Name: "security.json", BytesMax: 1 << 20,
	Validate: func(b []byte) error { _, err := parseSaved(b); return err },
	Remedy:   "delete the file; the node then gets the policy from the cluster",
}

// saved is the content of File.
type saved struct {
	Policy *policy.Policy `json:"policy,omitempty"`
	// Joined describes the cluster that a stopped node has joined. The node's settings were unknown
	// then, so they are checked at its next start.
	Joined *joinedCluster `json:"joined,omitempty"`
	// Inherited is lineage.own.
	Inherited *policy.Inheritance `json:"inherited,omitempty"`
}

func savedOf(p policy.Policy) saved {
	if !p.Exists() {
		return saved{}
	}
	return saved{Policy: &p}
}

func (s saved) policy() policy.Policy {
	if s.Policy == nil {
		return policy.Policy{}
	}
	return *s.Policy
}

func parseSaved(b []byte) (s saved, err error) {
	if err = json.Unmarshal(b, &s); err == nil && s.Policy != nil {
		_, err = policy.Parse(s.Policy.Marshal())
	}
	return s, err
}

// Disk is a node's data directory, which the caller has locked.
type Disk struct {
	FS    vfs.FS
	Dir   string
	Files *smallfile.Dir
}

func (d Disk) load() (saved, error) {
	b, err := File.Read(d.FS, d.Dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return saved{}, nil
	}
	if err != nil {
		return saved{}, fmt.Errorf("read this node's copy of the security policy: %w", err)
	}
	return parseSaved(b)
}

func (d Disk) save(s saved) error {
	b, err := json.Marshal(s)
	if err == nil {
		err = d.Files.Write(File, append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save this node's copy of the security policy: %w", err)
	}
	return nil
}

// setFormat keeps older releases from opening the data directory while the policy is active.
func (d Disk) setFormat(p policy.Policy) error {
	return datadir.SetSecured(d.FS, d.Dir, p.Active(), func(content []byte) error { return d.Files.Write(datadir.Protected, content) })
}
