package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/flash"
	"cairn/platform/appliance/gpt"
)

var errNothingWritten = errors.New("nothing was written")

// flasher is the state of one run of `cairn-image flash`.
type flasher struct {
	host   flash.Host
	in     io.Reader
	out    io.Writer
	config string // path of the configuration file
	size   string // value of --size
	yes    bool
	erase  string // value of --erase, which confirms writing to an internal or very large disk
	keep   bool   // keep the data partition
}

func flashCommand(host flash.Host) *cobra.Command {
	f := flasher{host: host}
	cmd := &cobra.Command{
		Use:   "flash IMAGE [DEVICE | FILE.img | FILE.qcow2]",
		Short: "Write an image to an SD card, USB stick or disk, and verify it",
		Long: "Write an image to an SD card, USB stick or disk, then read it back to verify it. Without DEVICE,\n" +
			"list the attached cards and sticks. The image may be compressed with xz or zstd.\n\n" +
			"The command never writes to the disk of the running system or to a disk that is in use.\n\n" +
			"If the target is the name of a new file that ends in .img or .qcow2, create a disk image for a\n" +
			"virtual machine.",
		Example: "  cairn-image flash cairn-amd64.img.xz\n  cairn-image flash cairn-amd64.img.xz /dev/sdb --config cairn.toml\n" +
			"  cairn-image flash cairn-amd64.img.xz /dev/sdb --keep-data\n" +
			"  cairn-image flash cairn-amd64.img.xz machine-1.qcow2 --size 32G --config cairn.toml",
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.in, f.out = cmd.InOrStdin(), cmd.OutOrStdout()
			if len(args) == 1 {
				return f.list()
			}
			if virtualFormat(args[1]) != "" {
				return f.file(args[0], args[1])
			}
			if f.size != "" {
				return fmt.Errorf("--size applies only to a new .img or .qcow2 file, not to %s", args[1])
			}
			return f.run(args[0], args[1])
		},
	}
	cmd.Flags().StringVar(&f.config, "config", "", "configuration file for the machine, copied to the boot partition as "+settingsName)
	cmd.Flags().StringVar(&f.size, "size", "", "size of a virtual machine's disk, such as 32G (default: "+qcow2Size+" for .qcow2, the size of the image for .img)")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation before writing to an ordinary SD card or USB stick")
	cmd.Flags().StringVar(&f.erase, "erase", "", "confirm writing to an internal or very large disk by giving its path, size and model exactly as displayed")
	cmd.Flags().BoolVar(&f.keep, "keep-data", false, "on a disk that already holds cairn: rewrite only the system, for example to repair it, and keep the data")
	return cmd
}

// printf prints a message to the user. It ignores errors, because a closed terminal must not leave
// the disk half written.
func (f *flasher) printf(format string, args ...any) { _, _ = fmt.Fprintf(f.out, format, args...) }

// list prints the removable disks to which an image could be written.
func (f *flasher) list() error {
	disks, err := f.host.Disks()
	if err != nil {
		return err
	}
	disks = slices.DeleteFunc(disks, func(d flash.Disk) bool { return !d.Removable || d.System })
	if len(disks) == 0 {
		f.printf("No SD card or USB stick was found.\n")
		return nil
	}
	f.printf("SD cards and USB sticks. Run the command again with one of these as DEVICE:\n")
	for _, d := range disks {
		note := ""
		if err := d.Refusal(disk.Size); err != nil {
			note = "\n    " + err.Error()
		}
		f.printf("  %s%s\n", d, note)
	}
	return nil
}

func (f *flasher) run(path, device string) error {
	image, layout, err := f.prepare(path)
	if err != nil {
		return err
	}
	target, err := f.target(device, image.Size())
	if err != nil {
		return err
	}
	f.printf("cairn %s for %s, %s\n", layout.Version, layout.Board, flash.Bytes(image.Size()))
	if err := f.confirm(target); err != nil {
		return err
	}
	// The card may have been swapped while the prompt was waiting.
	if now, err := f.target(device, image.Size()); err != nil {
		return err
	} else if !reflect.DeepEqual(now, target) {
		return fmt.Errorf("%s is now a different disk (%s): %w", device, now, errNothingWritten)
	}
	dev, err := f.host.Open(target)
	if err != nil {
		return err
	}
	err = f.write(dev, target.Size, image, layout)
	if closed := dev.Close(); err == nil {
		err = closed
	}
	if err != nil {
		return err
	}
	f.printf("Written and verified. Insert it into the machine and power the machine on.\n")
	return nil
}

// write writes the image to the disk. With --keep-data, it never erases the disk's partition table,
// not even temporarily, because that table is the only record of where the data partition is.
func (f *flasher) write(dev flash.Device, size int64, image *disk.Memory, layout disk.Layout) error {
	if !f.keep {
		return flash.Write(dev, size, image, f.progress())
	}
	table, err := disk.Renewed(dev, size, layout)
	if err != nil {
		return fmt.Errorf("found no data to keep: %w; %w", err, errNothingWritten)
	}
	if !supportsEncryption(layout) && slices.ContainsFunc(table.Partitions, func(p gpt.Partition) bool { return p.Name == gpt.DataName && isLUKS(dev, p) }) {
		return fmt.Errorf("the data are encrypted, and version %s cannot open them; %w", layout.Version, errNothingWritten)
	}
	end := int64(disk.SystemEnd)
	if layout.Setup != nil {
		end = disk.SetupEnd // a factory-reset that was left there would erase the kept data
	}
	if err := flash.Renew(dev, image, disk.SystemAt, end, f.progress()); err != nil {
		return err
	}
	return table.Write(inOrder{dev})
}

func isLUKS(dev flash.Device, p gpt.Partition) bool {
	first := make([]byte, 4096)
	_, err := dev.ReadAt(first, p.Offset())
	return err == nil && strings.HasPrefix(string(first), "LUKS\xba\xbe")
}

// inOrder flushes each write before the next begins, as a safe update of the partition table
// requires.
type inOrder struct{ flash.Device }

func (d inOrder) WriteAt(p []byte, at int64) (int, error) {
	n, err := d.Device.WriteAt(p, at)
	return n, errors.Join(err, d.Sync())
}

// prepare reads the image and adds the configuration file to its boot partition.
func (f *flasher) prepare(path string) (*disk.Memory, disk.Layout, error) {
	image, layout, _, err := openImage(path)
	if err != nil || f.config == "" {
		return image, layout, err
	}
	settings, err := readSettings(f.config)
	if err != nil {
		return nil, layout, err
	}
	addSettings(&layout, settings)
	image = disk.NewMemory(disk.Size)
	return image, layout, disk.Write(image, layout)
}

// target looks up the disk, and returns an error if it must not be written to.
func (f *flasher) target(device string, size int64) (flash.Disk, error) {
	disks, err := f.host.Disks()
	if err != nil {
		return flash.Disk{}, err
	}
	d, err := flash.Find(disks, device)
	if err != nil && filepath.Ext(device) != "" && !strings.HasPrefix(device, "/dev/") && !strings.HasPrefix(device, `\\.\`) {
		return d, fmt.Errorf("%s is not a disk; the name of a virtual machine's disk file must end in .img or .qcow2", device)
	}
	if err != nil {
		return d, err
	}
	return d, d.Refusal(size)
}

// confirm asks the user to confirm the write. For an internal or very large disk, which may have
// been chosen by mistake, the user must type the disk's path, size and model.
func (f *flasher) confirm(d flash.Disk) error {
	doubt := d.Doubt()
	if doubt == "" && f.yes || doubt != "" && f.erase == d.String() {
		return nil
	}
	loss := "All data on it will be lost."
	if f.keep {
		loss = "Its system will be replaced; cairn's data will be kept."
	}
	if doubt == "" {
		f.printf("%s\n%s Write to it? [y/N] ", d, loss)
	} else {
		f.printf("Is this the right disk? %s: %s.\n%s To continue, type its path, size and model exactly as shown: ", d, doubt, loss)
	}
	reply, err := bufio.NewReader(f.in).ReadString('\n')
	if err != nil && err != io.EOF {
		return err
	}
	reply = strings.TrimSpace(reply)
	if doubt == "" && (strings.EqualFold(reply, "y") || strings.EqualFold(reply, "yes")) || doubt != "" && reply == d.String() {
		return nil
	}
	return errNothingWritten
}

// progress returns a callback that prints one line per step. On a terminal, it updates the
// percentage in place.
func (f *flasher) progress() flash.Progress {
	file, _ := f.out.(*os.File)
	terminal := false
	if file != nil {
		info, err := file.Stat()
		terminal = err == nil && info.Mode()&os.ModeCharDevice != 0
	}
	last := ""
	return func(step string, done, total int64) {
		now := fmt.Sprintf("%s %3d %%", step, done*100/total)
		if now == last || !terminal && done < total {
			return
		}
		last = now
		if terminal {
			f.printf("\r")
		}
		f.printf("%s", now)
		if done == total {
			f.printf("\n")
		}
	}
}
