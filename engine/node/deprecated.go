package node

import (
	"cairn/engine/broker"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble/spool"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/engine/storage/datadir"
)

// Kafka configures the broker.
//
// Deprecated: use [broker.OperatorSettings].
type Kafka = broker.OperatorSettings

// Ensemble lists the nodes of an ensemble.
//
// Deprecated: use [formation.Ensemble].
type Ensemble = formation.Ensemble

// Errors about the data directory.
//
// Deprecated: use [datadir.ErrNewer] and [spool.ErrNotEmpty].
var ErrNewer, ErrNotEmpty = datadir.ErrNewer, spool.ErrNotEmpty

// EnsembleFrom returns the ensemble that a zoo.cfg describes.
//
// Deprecated: use [formation.FromFile].
func EnsembleFrom(f *zoocfg.Config) *Ensemble { return formation.FromFile(f) }

// EnsembleJoined returns the ensemble of the nodes at the given addresses.
//
// Deprecated: use [formation.Joined].
func EnsembleJoined(addresses []string, node int, listen string) (*Ensemble, error) {
	return formation.Joined(addresses, node, listen)
}
