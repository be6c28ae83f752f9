package doctor

import (
	"cmp"
	"slices"
	"strings"

	"cairn/engine/kafka/catalog"
)

const (
	// File operations of a node lack descriptors, kernel memory, inodes, disk space or disk quota.
	// The node resumes by itself when the shortage ends. Grade: bad.
	codeResourceShortage Code = "resource-shortage"
	// Partitions have no leader until a node has disk space or another resource again. Their data
	// is intact. Grade: bad.
	codePartitionsWaiting Code = "partitions-waiting"
)

const moreDescriptors = "raise the limit on open files with `ulimit -Hn` or LimitNOFILE"

// shortageAdvice is by the name of a vfs.Resource.
var shortageAdvice = map[string]string{
	"file descriptors":         moreDescriptors,
	"system-wide file handles": "look for a program that leaks files, or raise fs.file-max",
	"kernel memory":            "stop other programs, or raise the memory limit of cairn's cgroup",
	"disk space":               "free some space on its disk",
	"inodes":                   "look for a program that leaves many small files on its disk (`df -i`)",
	"disk quota":               "raise the quota of cairn's user",
}

// shortage reports that a node lacks a resource, unless that is already reported.
func (d *diagnosis) shortage(node int32, resource string) {
	subject, advice := about(node, "resource", strings.ReplaceAll(resource, " ", "-")), cmp.Or(shortageAdvice[resource], "see its log")
	if !slices.ContainsFunc(d.found, func(f Finding) bool { return f.Subject == subject }) {
		d.addf(Bad, codeResourceShortage, subject, "node %d is out of %s: %s; the node then resumes by itself", node, resource, advice)
	}
}

// waitsForResource reports whether a complete copy of a leaderless partition is on a node that has a
// shortage. A node of an older release reports only a full disk.
func waitsForResource(s *catalog.Snapshot, p *catalog.Partition) bool {
	return slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), func(id int32) bool {
		b := s.Broker(id)
		return b != nil && (b.Shortage != "" || s.ReplicaFull(p, id) && slices.Contains(b.Offline[p.Topic], p.Index)) &&
			!s.ReplicaOnline(p, id)
	})
}
