package seglog

import "strings"

// suffixDirCutOff is the directory suffix of a log whose leader has deleted the next records for space.
const suffixDirCutOff = ".trimmed" + suffixDirStray

// CutOffLogs keeps such logs until the directory needs their space. It is safe for concurrent use.
type CutOffLogs struct{ logs Orphans }

// Add is like Dir.SetAside, and lets DropOne delete the directory.
func (c *CutOffLogs) Add(tp TopicPartition) error { return c.logs.Add(tp) }

// DropOne schedules one of the logs for deletion by Dir.Sweep, and returns its former path, or "".
func (c *CutOffLogs) DropOne() string {
	paths, _ := c.logs.List() // a failed directory is reported elsewhere
	if len(paths) == 0 {
		return ""
	}
	if dropStray(c.logs.dir, paths[0], strings.TrimSuffix(paths[0], suffixDirCutOff)+suffixDirDelete) != nil {
		return ""
	}
	return paths[0]
}
