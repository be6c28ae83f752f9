package seglog

import "strings"

// suffixDirOrphan is the directory suffix of an orphaned log: the cluster metadata has dropped its
// partition without this node seeing a request for that. Kafka and older releases treat such a
// directory as a stray directory.
const suffixDirOrphan = ".orphan" + suffixDirStray

// SetAsideOrphan is like SetAside, and makes Orphans list the directory.
func SetAsideOrphan(d *Dir, tp TopicPartition) error {
	return d.retireClosed("set aside", tp, suffixDirOrphan)
}

// Orphans returns the paths of the directories that SetAsideOrphan has renamed, and that an admin has
// not removed. It blocks on disk I/O.
func Orphans(d *Dir) (paths []string, err error) {
	infos, err := d.fs.List(d.cfg.Path)
	for _, info := range infos {
		if strings.HasSuffix(info.Name, suffixDirOrphan) {
			paths = append(paths, d.cfg.Path+"/"+info.Name)
		}
	}
	return paths, err
}
