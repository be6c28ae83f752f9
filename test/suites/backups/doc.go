// Package backups tests scheduled backups on real nodes, against a directory and against SeaweedFS.
// It measures an increment, kills nodes during runs and restores every run, damages packs, and
// takes the target away.
//
// The suite needs root, because it runs in a network namespace with only a loopback interface. It
// installs SeaweedFS from conda-forge with micromamba, unless TEST_WEED names the program.
//
//	go test -tags backups ./test/suites/backups -v -backups.kills 100 -backups.nodes 3
package backups
