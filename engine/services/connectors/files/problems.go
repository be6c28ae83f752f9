package files

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/task"
	"cairn/platform/host"
)

// The codes of conditions.
const (
	// No file matches one of the connector's paths yet. Grade: note.
	codeNoMatch task.Code = "file-no-match"
	// The file's permissions, or the sandbox of the systemd service, keep cairn from reading a log
	// file. Grade: bad.
	codeDenied task.Code = "file-permission-denied"
	// A log file cannot be read: the disk fails, its compressed data is damaged, or a symbolic link
	// to it belongs to another user. Grade: bad.
	codeUnreadable task.Code = "file-unreadable"
	// The paths select files in a compressed format other than gzip and zstd. They are skipped.
	// Grade: note.
	codeCompression task.Code = "file-compression-unsupported"
	// The connector follows as many files as it can, and reads no new file. Remove old files.
	// Grade: bad.
	codeLimit task.Code = "file-limit-reached"
)

// The codes of incidents.
const (
	// A log file was removed, overwritten or damaged before the connector had seen its end, and no
	// copy was found. Its last entries may be lost. Grade: bad.
	codeLost task.Code = "file-lost"
	// A log file lost its end, usually in a power cut. Entries that had not been read are lost with
	// it. Grade: bad.
	codeTruncated task.Code = "file-truncated"
	// A log file was truncated or rewritten, and entries that may already be stored were read
	// again. Grade: bad.
	codeReadAgain task.Code = "file-read-again"
	// Entries had bytes that are invalid in the connector's `encoding`, which were replaced with
	// U+FFFD, or look like UTF-16 that was not decoded. Grade: bad.
	codeUndecodable task.Code = "file-invalid-encoding"
)

// problems holds what keeps files from being read: one finding for each cause, however many files it
// affects.
type problems map[string]task.Finding

func (p problems) add(code task.Code, cause, format string, args ...any) {
	if key := string(code) + cause; p[key].Code == "" {
		p[key] = task.Finding{Code: code, Subject: strings.TrimPrefix(cause, "/"), Bad: code != codeNoMatch && code != codeCompression, Text: fmt.Sprintf(format, args...)}
	}
}

func (p problems) findings() []task.Finding {
	return slices.SortedFunc(maps.Values(p), func(a, b task.Finding) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject))
	})
}

func (p problems) noMatch(pattern string) {
	base, _ := doublestar.SplitPattern(filepath.Clean(pattern))
	_, err := os.ReadDir(base)
	switch hidden := sandboxSetting(pattern); {
	case errors.Is(err, fs.ErrPermission):
		p.unreadable(base, err)
	case hidden != "":
		p.add(codeDenied, hidden, "no file matches %s, and the package's service cannot see that directory; %s", pattern, collect.DropIn(hidden))
	default:
		p.add(codeNoMatch, pattern, "no file matches %s yet", pattern)
	}
}

func (p problems) unreadable(path string, err error) {
	switch {
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, errReplaced): // rotation is in progress
	case errors.Is(err, fs.ErrPermission):
		settings := accessSettings(path)
		advice := collect.DropIn(settings...)
		if slices.Contains(settings, readAnyFile) {
			advice = "make it readable for cairn's user or group; or, to let cairn read every file of this machine, " + advice
		}
		p.add(codeDenied, strings.Join(settings, ","), "cairn has no permission to read %s; %s", path, advice)
	default:
		p.add(codeUnreadable, "", "cannot read %s: %v", path, err)
	}
}

// sandboxSetting returns the setting that lets the package's service see a path that its sandbox hides.
func sandboxSetting(path string) string {
	below := func(directories ...string) bool {
		return slices.ContainsFunc(directories, func(d string) bool { return strings.HasPrefix(path+"/", d+"/") })
	}
	switch {
	case os.Getenv("RUNTIME_DIRECTORY") != "/run/cairn": // not that service
	case below("/home", "/root", "/run/user"):
		return "ProtectHome=read-only"
	case below("/tmp", "/var/tmp"):
		return "PrivateTmp=no"
	}
	return ""
}

const readAnyFile = "AmbientCapabilities=CAP_DAC_READ_SEARCH"

// accessSettings returns the least that the package's service needs to read a path.
func accessSettings(path string) (settings []string) {
	if hidden := sandboxSetting(path); hidden != "" {
		settings = append(settings, hidden)
	}
	info, err := os.Stat(path)
	for ; err != nil && path != "/"; info, err = os.Stat(path) {
		path = filepath.Dir(path) // the directory that cannot be entered
	}
	if err == nil && settings != nil && info.Mode().Perm() == 0 { // systemd's stand-in for a hidden directory
		return settings
	}
	if err == nil && info.Mode()&0o040 != 0 {
		if gid := host.InodeOf(info).GID; gid != 0 {
			name := strconv.Itoa(int(gid))
			if group, err := user.LookupGroupId(name); err == nil {
				name = group.Name
			}
			return append(settings, "SupplementaryGroups="+name)
		}
	}
	return append(settings, "CapabilityBoundingSet=CAP_DAC_READ_SEARCH", readAnyFile)
}
