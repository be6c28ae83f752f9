package broker

import (
	"sync/atomic"

	"cairn/engine/broker/fetcher"
	"cairn/engine/broker/group"
	"cairn/engine/broker/topics"
	"cairn/engine/broker/trim"
	"cairn/engine/broker/txn"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// Components exposes the broker's components to tests.
type Components struct {
	Catalog *catalog.Catalog
	Topics  *topics.Topics
	Dirs    []*seglog.Dir    // the log directories that could be opened
	Fetcher *fetcher.Fetcher // Fetcher and Trim are nil on a standalone node
	Trim    *trim.Trim

	// Epoch is the broker epoch. UsedTenths is the disk usage of the logs, from 0 to 10, as
	// reported to the cluster. Enroll is the function that writes the registration.
	Epoch      *atomic.Int64
	UsedTenths *atomic.Int32
	Enroll     *func(catalog.Registration, func(error))

	Register, Leave, LookAtSpace, ReportDirectories func()

	EnsureTopic         func(name string, done func(error))
	GroupSettings       func() group.Settings
	TransactionSettings func() txn.Settings
	Throttled           func(topic string, partition int32) (rate int64, ok bool)
}

// helper is implemented by testing.TB. Requiring it keeps production code from calling Components.
type helper interface{ Helper() }

// Components returns the broker's components. It is for tests only.
func (b *Broker) Components(t helper) Components {
	t.Helper()
	return Components{
		Catalog: b.catalog, Topics: b.topics, Dirs: b.dirs.Opened(), Fetcher: b.fetcher, Trim: b.trim,
		Epoch: &b.registration.Epoch, UsedTenths: &b.dirs.UsedTenths, Enroll: &b.registration.Write,
		Register: b.registration.Register, Leave: b.registration.Leave, LookAtSpace: b.dirs.MeasureSpace, ReportDirectories: b.registration.Update,
		EnsureTopic: b.router.EnsureTopic, GroupSettings: b.coordinators.GroupSettings, TransactionSettings: b.coordinators.TransactionSettings, Throttled: b.throttled,
	}
}
