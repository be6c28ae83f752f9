// Package zoocfg parses ZooKeeper's configuration as ZooKeeper 3.9.5 does, so that cairn can
// replace a ZooKeeper server without changes to its files. It reads zoo.cfg (Java properties), the
// myid file in the data directory, the dynamic configuration file that zoo.cfg may name, and the -D
// flags in SERVER_JVMFLAGS. The result is one plain Config, from which the node derives the Configs
// of the other packages.
//
// The package is pure. It reads files through a function that the caller supplies and starts no
// goroutine. It must not read the environment or open files itself.
package zoocfg
