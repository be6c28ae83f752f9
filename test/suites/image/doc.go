// Command image boots the disk image whose only program is cairn in virtual machines, and uses it
// as people do: it starts, serves, founds clusters, loses power and hangs.
//
// It expects to be in a network, mount and process namespace of its own, which
// test/suites/image/run makes: what it starts and makes ends with those.
package main
