package harness

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// FIFREEZE and FITHAW of linux/fs.h.
	fsFreeze = 0xc0045877
	fsThaw   = 0xc0045878

	// guardSocket is the isolated process's descriptor for messages to guardDisks.
	guardSocket = 3
)

// Freeze blocks every write to the disk, without an error, until Thaw or the end of the test. Reads
// go on. A blocked process cannot end, so Kill and Stop of its node wait for Thaw.
func (d *Disk) Freeze() {
	d.t.Helper()
	r, w, err := os.Pipe()
	Must(d.t, err)
	d.control(func(fd int) error {
		if err := errors.Join(unix.Sendmsg(guardSocket, []byte{0}, unix.UnixRights(fd, int(r.Fd())), nil, 0), r.Close()); err != nil {
			return err
		}
		return unix.IoctlSetInt(fd, fsFreeze, 0)
	})
	d.frozen = w
	d.t.Cleanup(d.Thaw)
}

// Thaw lets the blocked writes complete. It does nothing unless the disk is frozen.
func (d *Disk) Thaw() {
	d.t.Helper()
	if d.frozen == nil {
		return
	}
	d.control(func(fd int) error { return unix.IoctlSetInt(fd, fsThaw, 0) })
	_, err := d.frozen.Write([]byte{0})
	Must(d.t, errors.Join(err, d.frozen.Close()))
	d.frozen = nil
}

// guardDisks runs outside the namespaces, and thaws the disks of tests that have crashed or timed
// out. Otherwise their nodes, and so the namespaces, would never end.
//
// Each message carries a disk and a pipe. If the pipe closes without a byte, the disk is still frozen.
func guardDisks(socket int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		control := make([]byte, unix.CmsgSpace(8))
		_, size, _, _, err := unix.Recvmsg(socket, []byte{0}, control, 0)
		if err != nil || size == 0 {
			return
		}
		messages, err := unix.ParseSocketControlMessage(control[:size])
		exitOn(err)
		fds, err := unix.ParseUnixRights(&messages[0])
		exitOn(err)
		wg.Go(func() {
			pipe := os.NewFile(uintptr(fds[1]), "pipe")
			if _, err := pipe.Read([]byte{0}); err != nil {
				_ = unix.IoctlSetInt(fds[0], fsThaw, 0) // fails if the freeze has failed
			}
			exitOn(errors.Join(unix.Close(fds[0]), pipe.Close()))
		})
	}
}
