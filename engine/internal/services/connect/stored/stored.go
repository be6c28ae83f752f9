// Package stored defines how connectors are stored in the replicated tree, for the runtime and for
// backups. It does no I/O.
//
// All znodes are below /cairn/secret/connect, which ZooKeeper clients cannot read:
//
//	cluster/definitions/NAME   a Definition; the czxid of this znode is the connector's ID
//	cluster/secrets/NAME       the secret settings, as a JSON object
//	cluster/owners/NAME        the Owner of a connector with a single task
//	cluster/workers/NODE       a Worker; ephemeral
//	state/ID/SLOT              a task's fence; SLOT is the node's ID, or 0 for a single task
//	state/ID/SLOT/KEY          one value of that task's state; KEY is escaped
//
// A definition and its secrets change in one transaction. A state whose ID belongs to no definition
// is garbage, which any node deletes.
package stored

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"

	"cairn/engine/limits"
)

// Paths of the znodes.
const (
	Cluster     = "/cairn/secret/connect/cluster"
	Definitions = Cluster + "/definitions"
	Secrets     = Cluster + "/secrets"
	Owners      = Cluster + "/owners"
	Workers     = Cluster + "/workers"
	States      = "/cairn/secret/connect/state"
)

// Definition is what an operator has asked for.
type Definition struct {
	Type string `json:"type"`
	// Instance is chosen at random when the connector is created.
	Instance string `json:"instance,omitempty"`
	// Settings has a mask in place of each secret.
	Settings map[string]string `json:"settings"`
	// Target is RUNNING, PAUSED or STOPPED.
	Target string `json:"target"`
	// Digest is the digest of the cairn.toml table from which Settings came, or "" if they came from
	// a request. Files has the digest of the table on each node that has one.
	Digest string           `json:"digest,omitempty"`
	Files  map[int32]string `json:"files,omitempty"`
	// Held means that the connector's retention hold exists.
	Held bool `json:"held,omitempty"`
	// Restored means that the connector came from a backup and has not been resumed since.
	Restored bool `json:"restored,omitempty"`
}

// Owner names the node that runs a single task.
type Owner struct {
	Node int32 `json:"node"`
	// Session is the czxid of the node's Worker znode.
	Session int64 `json:"session"`
}

// Worker describes a node that can run tasks.
type Worker struct {
	Types    []string `json:"types"`
	TasksMax int      `json:"tasks_max"`
}

// Marshal encodes one of this package's types, or the secrets.
func Marshal(v any) []byte {
	data, _ := json.Marshal(v) // these types have no value that JSON lacks
	return data
}

// StatePath returns the parent of a connector's slots.
func StatePath(id int64) string { return States + "/" + strconv.FormatInt(id, 10) }

// SlotPath returns the path of a task's fence.
func SlotPath(id int64, slot int32) string { return StatePath(id) + "/" + strconv.Itoa(int(slot)) }

// KeyName returns the name of the znode for a key of a task's state. The prefix avoids "." and "..".
func KeyName(key string) string { return "k" + url.QueryEscape(key) }

// KeyOf is the inverse of KeyName.
func KeyOf(name string) (key string, ok bool) {
	escaped, ok := strings.CutPrefix(name, "k")
	key, err := url.QueryUnescape(escaped)
	return key, ok && err == nil
}

// CheckName returns an error unless a connector may have this name.
func CheckName(name string) error {
	invalid := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
	}
	if name == "" || len(name) > limits.ConnectorNameBytesMax || name[0] == '.' || name[0] == '-' || strings.ContainsFunc(name, invalid) {
		return fmt.Errorf("%.120q is not a connector name: use 1 to %d letters, digits, '.', '_' and '-', and do not begin with '.' or '-'",
			name, limits.ConnectorNameBytesMax)
	}
	return nil
}

// Restorable validates a definition or its secrets from a backup, and returns the data to restore.
// A restored connector is paused: it may have lost its position, and the original may still be running.
func Restorable(znode string, data []byte) ([]byte, error) {
	if err := CheckName(path.Base(znode)); err != nil {
		return nil, err
	}
	if path.Dir(znode) == Secrets {
		if json.Unmarshal(data, new(map[string]string)) != nil {
			return nil, errors.New("the secrets are invalid") // the decoder's error might quote one
		}
		return data, nil
	}
	var d Definition
	if err := json.Unmarshal(data, &d); err != nil {
		return nil, err
	}
	if d.Target != "STOPPED" {
		d.Target = "PAUSED"
	}
	return Marshal(Definition{Type: d.Type, Instance: d.Instance, Settings: d.Settings, Target: d.Target, Restored: true}), nil
}

// FromFile reports whether the data of a definition came from cairn.toml.
func FromFile(data []byte) bool {
	var d Definition
	return json.Unmarshal(data, &d) == nil && d.Digest != ""
}
