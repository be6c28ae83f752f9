package seglog

import (
	"strings"
	"sync/atomic"
)

// suffixDirOrphan is the directory suffix of an orphaned log: the cluster metadata has dropped its
// partition without this node seeing a request for that. Older releases treat such a
// directory as a stray directory.
const suffixDirOrphan = ".orphan" + suffixDirStray

// Orphans keeps the orphaned logs of a directory. It is safe for concurrent use.
type Orphans struct {
	dir     *Dir
	suffix  string
	added   atomic.Int64 // the number of logs set aside since the directory was opened
	emptyAt atomic.Int64 // 1 more than added was before the last listing that found no orphan
}

// Add is like Dir.SetAside, and makes List return the directory.
func (o *Orphans) Add(tp TopicPartition) error {
	defer o.added.Add(1)
	return o.dir.retireClosed("set aside", tp, o.suffix)
}

// List returns the paths of the orphaned logs that an admin has not removed. It blocks on disk I/O
// only the first time, and while there are any.
func (o *Orphans) List() (paths []string, err error) {
	state := o.added.Load() + 1
	if o.emptyAt.Load() == state {
		return nil, nil
	}
	infos, err := o.dir.fs.List(o.dir.cfg.Path)
	for _, info := range infos {
		if strings.HasSuffix(info.Name, o.suffix) {
			paths = append(paths, o.dir.cfg.Path+"/"+info.Name)
		}
	}
	if err == nil && len(paths) == 0 {
		o.emptyAt.Store(state)
	}
	return paths, err
}
