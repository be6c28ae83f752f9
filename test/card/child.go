package card

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"

	"golang.org/x/sys/unix"
)

// childName is argv[0] of the child process. Its only argument is the card's mount point.
const childName = "sd-card-model"

// The file descriptors that the child inherits.
const (
	childFUSE  = 3
	childImage = 4
)

// init turns the process into the FUSE server if Mount started it. Doing this in init lets any
// program or test use the package without changing its main function.
func init() {
	if len(os.Args) != 2 || os.Args[0] != childName {
		return
	}
	if err := runChild(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, childName+":", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runChild serves the card until the kernel releases it.
func runChild(mountPoint string) error {
	// The card must outlive its users, so a signal to all processes of a run must not end it.
	signal.Ignore(unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGPIPE)
	var stat unix.Stat_t
	if err := unix.Fstat(childImage, &stat); err != nil {
		return fmt.Errorf("stat the image: %w", err)
	}
	s := &server{fuse: childFUSE, image: childImage, size: stat.Size}
	s.model.Store(&Model{})
	go obeyParent(s, mountPoint)

	// A real card does not wait for a CPU. Both settings only improve the timing, so errors are ignored.
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), -20)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
	return s.serve()
}

// obeyParent applies each Model that the parent sends, and confirms it with one byte. The input
// ends when the parent closes the card or dies. The card is then unmounted, which ends serve.
func obeyParent(s *server, mountPoint string) {
	for in := json.NewDecoder(os.Stdin); ; {
		model := new(Model)
		if in.Decode(model) != nil {
			break
		}
		s.model.Store(model)
		_, _ = os.Stdout.Write([]byte{1})
	}
	s.model.Store(&Model{})
	// The first call unmounts ext4. The second unmounts the FUSE file if Mount was interrupted.
	for _, path := range []string{mountPoint, fusePath(mountPoint)} {
		err := unix.Unmount(path, unix.MNT_DETACH)
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			fmt.Fprintf(os.Stderr, "%s: unmount %s: %v\n", childName, path, err)
		}
	}
}

// fusePath is the file on which FUSE is mounted until the loop device is set up.
func fusePath(mountPoint string) string { return mountPoint + ".fuse" }
