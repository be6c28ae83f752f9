package seglog

import (
	"cairn/engine/base/limits"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// NewFileCache returns the cache of open files and mapped windows that a node's log directories
// share (Deps.Files), and registers its metrics. The caller closes it after the directories.
func NewFileCache(l limits.Storage, metrics *observe.Metrics) *vfs.Cache {
	files := vfs.NewCache(vfs.CacheConfig{FilesMax: l.OpenFilesMax, WindowBytesMax: l.MappedBytesMax, Elastic: true})
	metrics.Gauge("cairn_log_mapped_bytes", func() float64 { return float64(files.WindowStats().Bytes) })
	metrics.Gauge("cairn_log_mapped_bytes_max", func() float64 { return float64(files.WindowStats().BytesMax) })
	metrics.Gauge("cairn_log_reads_total", func() float64 { return float64(files.WindowStats().Hits) }, "via", "mapping")
	metrics.Gauge("cairn_log_reads_total", func() float64 { return float64(files.WindowStats().Misses) }, "via", "pread")
	return files
}
