package appliance

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/host"
)

// Paths on the data partition.
const (
	dataDir = "/data"
	nodeDir = "/data/node" // the node's data
)

const (
	// diskTimeout is how long to wait for the boot disk to appear. After that the boot fails. If an
	// update has installed a kernel that lacks the disk's driver, this failure rolls the update
	// back.
	diskTimeout = 2 * time.Minute
	diskPoll    = 100 * time.Millisecond
	growWait    = 3 * time.Second
	// bootedVariable is the environment variable in which PID 1 passes the boot partition's GUID to
	// itself when it re-executes. It is needed on the first boot, which gives the disk new GUIDs
	// while the firmware keeps reporting the old GUID.
	bootedVariable = "APPLIANCE_BOOTED"
)

// ownDisk waits for the disk that the machine booted from.
func (m *machine) ownDisk() (disk, error) {
	for began := time.Now(); ; m.ending.wait(diskPoll) {
		d, err := findOwnDisk()
		if err == nil || time.Since(began) > diskTimeout || m.ending.ctx.Err() != nil {
			return d, err
		}
	}
}

func findOwnDisk() (disk, error) {
	found, booted := disks("/sys", "/dev"), cmp.Or(os.Getenv(bootedVariable), bootedFrom("/sys"))
	if booted == "" {
		found = narrowBootDisks(found, ownDrives.Disks(), "/proc")
	}
	return selectBootDisk(found, booted)
}

// openData mounts the data file system.
func (m *machine) openData(device string) error {
	if repaired, err := repairSuperblock(device); err != nil {
		m.log.Error("cannot repair the data file system", "error", err)
	} else if repaired {
		m.log.Warn("repaired the data file system's superblock after an interrupted write or a flipped bit")
	}
	if err := identify(device); err != nil {
		m.log.Warn("cannot give the data file system a unique UUID", "error", err)
	}
	if err := mountData(device); err != nil {
		return err
	}
	return m.data.check()
}

func mountData(device string) error {
	return mountAll([]mount{{device, dataDir, "ext4", restrictedFlags | unix.MS_NOATIME, dataOptions}})
}

// dataOptions lets ext4 commit its journal as rarely as the kernel writes pages back. By default, it
// would write the inode of every partition with a new record every 5 s. A sync still commits at once.
const dataOptions = "commit=600"

// growData makes the data file system fill its partition. The node sizes its reserve and its segments
// by the file system that it finds, so growData waits, but only for growWait: a disk of several
// terabytes takes minutes.
func (m *machine) growData(size int64) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var problems []host.Problem
		if err := growFileSystem(dataDir, size); err != nil {
			text := "cannot grow the data file system to fill its partition: " + err.Error()
			problems = append(problems, host.Problem{Kind: host.UnusedSpace, Text: text})
		}
		warnOf(m.log, "file-system", problems)
	}()
	select {
	case <-done:
	case <-time.After(growWait):
	}
}

// findFile returns the path of a file in dir that has one of the names, ignoring case, or "".
func findFile(dir string, names ...string) string {
	all, _ := os.ReadDir(dir) // treat an unreadable directory as empty
	for _, e := range all {
		for _, name := range names {
			if strings.EqualFold(e.Name(), name) {
				return filepath.Join(dir, e.Name())
			}
		}
	}
	return ""
}
