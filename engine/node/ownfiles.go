package node

import (
	"encoding/json"
	"fmt"
	"slices"

	"cairn/engine/datadir"
	"cairn/engine/ensemble"
	"cairn/engine/formation"
	"cairn/engine/internal/damage"
	"cairn/engine/internal/smallfile"
	"cairn/engine/link"
	"cairn/engine/lobby"
	"cairn/platform/identity"
	"cairn/platform/probe"
)

// The node's own files are all files in the data directory that are not below a Kafka log
// directory: the small files listed here, and the ensemble's directory.
var (
	machineKeyFile = smallfile.File{Name: identity.File, BytesMax: 4096, Validate: identity.ValidateKeyFile, Remedy: identity.KeyFileRemedy}
	clusterFile    = smallfile.File{
		Name: placeFile, BytesMax: placeMax,
		Validate: func(b []byte) error { _, err := formation.ParsePlace(b); return err },
		Remedy:   "restore the file from a backup of this machine, or give the node an empty data directory and run `cairn join`",
	}
	disksFile = smallfile.File{Name: probe.Kept, BytesMax: 1 << 20, Validate: probe.ValidateKept, Remedy: "delete the file and run `cairn probe` again"}

	smallFiles = []smallfile.File{datadir.Protected, machineKeyFile, clusterFile, lobby.Protected, disksFile}
)

// verifyOwnFiles verifies the node's own files once, from the device, and starts the repair of those
// that are corrupt. It does not block. done is called once, on any goroutine, and must not block.
func (n *Node) verifyOwnFiles(done func(damage.Result)) {
	n.ensemble.Verify(func() damage.Result { return n.files.Verify(smallFiles...) }, done)
}

// ownDamage lists the current and the recently repaired corruption of the node's own files.
func (n *Node) ownDamage() []damage.Report {
	return slices.Concat(n.files.Reports(), n.ensemble.Damage())
}

// keepKeys has the ensemble keep a copy of the nodes' keys beside its log, and uses that copy if
// corruption has left the node without a tree: it must still authenticate the nodes that repair it.
func (n gate) keepKeys() error {
	var kept *link.Keys
	if b := n.ensemble.KeptKeys(); b != nil {
		if err := json.Unmarshal(b, &kept); err != nil {
			return fmt.Errorf("read the copy of the nodes' keys: %w", err)
		}
	}
	_, err := n.ensemble.Subscribe(keysPath, func(batch ensemble.Batch) { // it runs after keys.follow
		if kept != nil {
			n.keys.told, n.keys.now, kept = *kept, *kept, nil
			n.keys.follow(batch)
		}
		if b, err := json.Marshal(n.keys.now); err == nil {
			n.ensemble.KeepKeys(b)
		}
	})
	return err
}
