// Command machines has machines on a LAN find each other, found a cluster, join it and move. Each
// machine is a network namespace behind a bridge, with real multicast, in which cairn runs as its
// users run it.
//
// It expects to be in a network, mount and process namespace of its own, which
// test/suites/machines/run makes: what it starts and makes ends with those.
package main
