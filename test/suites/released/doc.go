// Command released holds cairn to its promises towards users of a released build. It runs that
// build and the new one:
//
//   - data.go: data that the released build wrote, and was killed over, is there in the new one
//   - floor.go: the new build writes nothing beside running nodes older than the previous release
//   - connectors.go: connectors and transforms continue after an upgrade, and after a restore
//   - services.go: MQTT, share groups, schemas, the site file, notifications and backups continue
//     too
//   - clustertime.go: an unconfirmed step of the cluster's time stays unconfirmed
//   - periods.go: a released period index finds exactly the records of a period
//   - mosquitto.go: imported MQTT users keep their passwords and ACLs
//   - orders.go: a waiting order runs, and the owner's fleet directory keeps working
//   - settings.go: the new build starts with the release's configuration files
//
// These parts run only with the previous release:
//
//   - journal.go: after a crash and a downgrade, the release replays the commit journal
//   - upgrade.go: nodes are upgraded one by one under load, and no client notices more than a lost
//     connection
//   - witness.go: either data node serves with the vote of a released or an upgraded witness
//   - surface.go: every command, flag, setting, HTTP path and metric of the release is there and
//     does the same. That release was itself compared with the earlier ones.
//
// releases.txt lists the released commits, and differences.txt what is meant to differ, with the
// reasons. Files with a commit in their name apply from that release on. The script `run` builds
// the commits from the repository's history.
//
// The main goroutine starts and ends the nodes. It ends only processes that it started. The load
// has goroutines of its own, which end with the part that started it.
package main
