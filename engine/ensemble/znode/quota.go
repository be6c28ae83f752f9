package znode

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/ensemble/jute"
)

// The quota for /x/y is stored in /zookeeper/quota/x/y/zookeeper_limits and …/zookeeper_stats
// (ZooKeeper's Quotas).
const (
	quotaLimits = "zookeeper_limits"
	quotaStats  = "zookeeper_stats"
)

// IsQuotaUsage reports whether a znode holds the usage of a quota, which the server maintains.
func IsQuotaUsage(path string) bool {
	return within(path, pathQuota) && strings.HasSuffix(path, "/"+quotaStats)
}

// quotaTrie holds the paths that have a quota, so that a path's nearest quota can be found in one
// descent (ZooKeeper's PathTrie). It is derived from the tree, and not stored in snapshots.
type quotaTrie struct {
	root  quotaBranch
	count int // number of paths
	// undone is the undo journal of the multi in progress.
	undone  []quotaUndo
	journal bool
}

type quotaBranch struct {
	children map[string]*quotaBranch
	set      bool
}

type quotaUndo struct {
	path  string
	added bool
}

func (q *quotaTrie) begin()  { q.journal = true }
func (q *quotaTrie) commit() { q.journal, q.undone = false, nil }

func (q *quotaTrie) undo() {
	q.journal = false
	for _, u := range slices.Backward(q.undone) {
		if u.added {
			q.remove(u.path)
		} else {
			q.add(u.path)
		}
	}
	q.undone = nil
}

// add inserts a path, which must be absolute and not the root.
func (q *quotaTrie) add(path string) {
	b := &q.root
	for name := range strings.SplitSeq(path[1:], "/") {
		next := b.children[name]
		if next == nil {
			if b.children == nil {
				b.children = make(map[string]*quotaBranch)
			}
			next = &quotaBranch{}
			b.children[strings.Clone(name)] = next // clone, or the key would keep the whole path alive
		}
		b = next
	}
	if b.set {
		return
	}
	b.set = true
	q.count++
	if q.journal {
		q.undone = append(q.undone, quotaUndo{path: path, added: true})
	}
}

// remove removes a path and prunes empty branches.
func (q *quotaTrie) remove(path string) {
	names := strings.Split(path[1:], "/")
	branches := make([]*quotaBranch, 0, len(names)+1)
	b := &q.root
	for _, name := range names {
		branches = append(branches, b)
		if b = b.children[name]; b == nil {
			return
		}
	}
	if !b.set {
		return
	}
	b.set = false
	q.count--
	if q.journal {
		q.undone = append(q.undone, quotaUndo{path: path})
	}
	for i := len(names) - 1; i >= 0 && len(b.children) == 0 && !b.set; i-- {
		b = branches[i]
		delete(b.children, names[i])
	}
}

// nearest returns the longest path in the trie that is path or one of its ancestors, or "".
func (q *quotaTrie) nearest(path string) string {
	if q.count == 0 || len(path) < 2 {
		return ""
	}
	b, end := &q.root, 0
	for at := 0; at < len(path); {
		next := len(path)
		if i := strings.IndexByte(path[at+1:], '/'); i >= 0 {
			next = at + 1 + i
		}
		if b = b.children[path[at+1:next]]; b == nil {
			break
		}
		if b.set {
			end = next
		}
		at = next
	}
	return path[:end]
}

// quotaTarget returns the path to which a znode under /zookeeper/quota refers, or "" for any other
// znode.
func quotaTarget(path string) string {
	if !within(path, pathQuota) {
		return ""
	}
	return path[len(pathQuota):]
}

// quotaCreated handles the creation of a quota znode: a limits znode is added to the trie, and a
// stats znode is initialized by counting its subtree (DataTree.createNode).
func (x *txn) quotaCreated(parentPath, name string) {
	target := quotaTarget(parentPath)
	if target == "" {
		return
	}
	switch name {
	case quotaLimits:
		x.t.quotas.add(target)
	case quotaStats:
		x.writeStats(target, x.countSubtree(target))
	}
}

// countSubtree counts the znodes and data bytes at and below path.
func (x *txn) countSubtree(path string) quotaTrack {
	stats, known := x.counted[path]
	if known {
		return stats
	}
	if top := x.t.find(path); top != 0 {
		x.t.walk(top, func(id nodeID) bool {
			stats.count++
			stats.bytes += int64(x.t.dataLen(id))
			return true
		})
	}
	if x.counted == nil {
		x.counted = make(map[string]quotaTrack)
	}
	x.counted[path] = stats
	return stats
}

// recount updates the cached usage (x.counted) of every subtree that contains path, by the given
// changes in bytes and in znodes. Call it immediately after changing the tree.
func (x *txn) recount(path string, bytes, count int64) {
	for top, stats := range x.counted { // the iterations are independent, so map order does not matter
		if within(path, top) {
			stats.count += count
			stats.bytes += bytes
			x.counted[top] = stats
		}
	}
}

// quotaDeleted updates the trie after a znode was deleted.
func (x *txn) quotaDeleted(parentPath, name string) {
	if target := quotaTarget(parentPath); target != "" && name == quotaLimits {
		x.t.quotas.remove(target)
	}
}

// countQuota updates the usage of the nearest quota at or above path, by the given changes in bytes
// and in znodes. The quota's stats znode is updated in place, without changing its version or mzxid
// or firing watches. If a client has overwritten the stats with unparsable text, counting restarts
// from -1 (unset).
func (x *txn) countQuota(path string, bytes, count int64) {
	prefix := x.t.quotas.nearest(path)
	if prefix == "" {
		return
	}
	id := x.t.find(pathQuota + prefix + "/" + quotaStats)
	if id == 0 {
		return
	}
	stats, err := parseQuota(x.t.data(id))
	if err != nil {
		stats = quotaUnset()
	}
	stats.count += count
	stats.bytes += bytes
	x.writeStats(prefix, stats)
}

// writeStats writes stats to a quota's stats znode, if that znode exists.
func (x *txn) writeStats(prefix string, stats quotaTrack) {
	path := pathQuota + prefix + "/" + quotaStats
	id, hash := x.t.lookup(path)
	if id == 0 {
		return
	}
	text := []byte(stats.String())
	x.recount(path, int64(len(text)-x.t.dataLen(id)), 0)
	x.t.unsum(id, hash)
	x.t.setData(id, text)
	x.t.sum(id, hash)
}

// checkQuota implements ZooKeeperServer.checkQuota, and does nothing unless quotas are enforced.
// Exceeding a hard limit rejects the write, and exceeding a soft limit is only reported. Internal
// writes are never rejected. Unparsable limits fail the request, as in ZooKeeper.
func (x *txn) checkQuota(path string, bytes, count int64) jute.Code {
	if !x.e.has(FlagEnforceQuota) || x.acc.Internal {
		return jute.OK
	}
	prefix := x.t.quotas.nearest(path)
	if prefix == "" {
		return jute.OK
	}
	dir := pathQuota + prefix + "/"
	limitsID, statsID := x.t.find(dir+quotaLimits), x.t.find(dir+quotaStats)
	if limitsID == 0 {
		return jute.OK
	}
	limits, err := parseQuota(x.t.data(limitsID))
	if err != nil {
		return jute.MarshallingError
	}
	if statsID == 0 {
		return jute.OK
	}
	stats, err := parseQuota(x.t.data(statsID))
	switch {
	case err != nil && (count != 0 && limits.countHard > -1 || bytes != 0 && limits.bytesHard > -1):
		return jute.MarshallingError
	case err != nil:
		return jute.OK
	case count != 0 && x.exceeds(prefix, "count", stats.count+count, limits.count, limits.countHard),
		bytes != 0 && x.exceeds(prefix, "byte", stats.bytes+bytes, limits.bytes, limits.bytesHard):
		return jute.QuotaExceeded
	}
	return jute.OK
}

// exceeds checks the usage that a write would cause (the want argument) against a quota. It uses
// the hard limit if that is set, and otherwise the soft limit. It notes any violation in the
// outcome, and reports whether the write must be rejected.
func (x *txn) exceeds(path, limit string, want, soft, hard int64) bool {
	switch {
	case hard > -1 && want > hard:
		x.out.OverQuota = &OverQuota{Path: path, Limit: limit + "HardLimit", Hard: true, Want: want, Most: hard}
		return true
	case hard <= -1 && soft > -1 && want > soft:
		x.out.OverQuota = &OverQuota{Path: path, Limit: limit + "Limit", Want: want, Most: soft}
	}
	return false
}

// each visits the trie's paths in unspecified order.
func (q *quotaTrie) each(b *quotaBranch, prefix string, visit func(string)) {
	if b.set {
		visit(prefix)
	}
	for name, child := range b.children {
		q.each(child, prefix+"/"+name, visit)
	}
}

// quotaTrack is the parsed content of a limits or stats znode (ZooKeeper's StatsTrack). -1 means
// unset.
type quotaTrack struct {
	count, bytes         int64
	countHard, bytesHard int64
	others               []string // sorted "key=value" for all other keys, including hard limits
}

func quotaUnset() quotaTrack { return quotaTrack{count: -1, bytes: -1, countHard: -1, bytesHard: -1} }

var errQuota = errors.New("invalid quota text")

// parseQuota parses text such as "count=4,bytes=5=;countHardLimit=10;byteHardLimit=10". Pairs are
// separated by commas or semicolons, and an empty value means -1.
func parseQuota(data []byte) (quotaTrack, error) {
	q := quotaUnset()
	if data == nil {
		return q, errQuota
	}
	if len(data) == 0 {
		return q, nil
	}
	if len(data) > quotaTextMax {
		return q, errQuota
	}
	values := make(map[string]int64)
	pairs := strings.FieldsFunc(string(data), func(r rune) bool { return r == ',' || r == ';' })
	if data[0] == ',' || data[0] == ';' || len(pairs) > quotaPairsMax {
		return q, errQuota
	}
	for _, pair := range pairs {
		key, rest, ok := strings.Cut(pair, "=")
		if !ok {
			return q, errQuota
		}
		text, _, _ := strings.Cut(rest, "=")
		if text == "" {
			text = "-1"
		}
		v, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return q, errQuota
		}
		values[key] = v
	}
	for key, v := range values {
		switch key {
		case "count":
			q.count = v
			continue
		case "bytes":
			q.bytes = v
			continue
		case "countHardLimit":
			q.countHard = v
		case "byteHardLimit":
			q.bytesHard = v
		}
		q.others = append(q.others, key+"="+strconv.FormatInt(v, 10))
	}
	slices.Sort(q.others)
	return q, nil
}

// quotaPairsMax and quotaTextMax limit the number of keys and the size of a quota's stats znode.
// That znode is parsed and rewritten on every change under the quota. Without limits, a client that
// wrote a large value to the znode would slow down all later writes under the quota.
const (
	quotaPairsMax = 64
	quotaTextMax  = 1 << 10
)

// String formats the quota as ZooKeeper does: count and bytes first, then an "=" that makes older
// ZooKeeper parsers ignore the rest, then the other keys.
func (q *quotaTrack) String() string {
	b := strconv.AppendInt([]byte("count="), q.count, 10)
	b = strconv.AppendInt(append(b, ",bytes="...), q.bytes, 10)
	if len(q.others) > 0 {
		b = append(b, '=')
		for _, other := range q.others {
			b = append(append(b, ';'), other...)
		}
	}
	return string(b)
}
