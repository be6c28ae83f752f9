//go:build hardware

package hardware

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"cairn/test/image/machine"
)

// releaseImage returns the preparation that builds the image of a release, and its command line
// cairn-COMMIT.
func releaseImage(commit, file string) string {
	return strings.NewReplacer("COMMIT", commit, "FILE", file).Replace(`
root=$PWD
. test/check/downloads.sh
release() {
	mkdir "$1/source"
	git archive COMMIT | tar -x -C "$1/source"
	export CGO_ENABLED=0
	GOOS=linux GOARCH=amd64 go -C "$1/source" build -trimpath -buildvcs=false -tags appliance,nethttpomithttp2 \
		-ldflags '-s -w -X main.version=COMMIT' -o "$1/cairn" ./cmd/cairn &&
		go -C "$1/source/cmd/cairn-image" build -trimpath -buildvcs=false -o "$1/cairn-image" . &&
		"$1/source/cmd/cairn-image/fetch" "$1/packages" amd64 &&
		rm -rf "$1/source"
}
cached image-COMMIT release
old=$cache/image-COMMIT
[ -e "$1/cairn-COMMIT" ] || [ "$(go env GOHOSTARCH)" != amd64 ] || ln -s "$old/cairn" "$1/cairn-COMMIT"
[ -e "$1/cairn-COMMIT" ] || test/check/build-commit COMMIT "$1/cairn-COMMIT"
[ "$1/FILE" -nt "$1/update.pub" ] || "$old/cairn-image" build --board amd64 --version COMMIT \
	--cairn "$old/cairn" --packages "$old/packages" --trust "$1/update.pub" --out "$1/FILE"`)
}

func init() {
	ownPreparations["TestReleaseWithOldLoader"] = releaseImage("1fd5b15", "release.img")
	ownPreparations["TestReleaseWithEncryption"] = "test/check/need swtpm_setup swtpm-tools\ntest/check/need curl curl" +
		releaseImage("b0ad1b00", "encrypting.img")

	// The kernel unpacks concatenated archives in turn, so the second /init replaces the first.
	ownPreparations["TestFirstBootAfterPanic"] = `
test/check/need cpio cpio
mkdir -p "$1/crash"
CGO_ENABLED=0 GOOS=linux GOARCH=amd64 go build -trimpath -ldflags '-s -w' -o "$1/crash/init" ./test/suites/hardware/testdata/crash
cp "$1/initrd-amd64" "$1/initrd-crash"
truncate -s %4 "$1/initrd-crash"
(cd "$1/crash" && echo init | cpio --quiet -o -H newc) >>"$1/initrd-crash"`
}

// A machine that was flashed with the release 1fd5b15 takes this build as an update. Power cuts
// during the trial take it back with all its data, and a second attempt succeeds.
func TestReleaseWithOldLoader(t *testing.T) {
	t.Parallel()
	const oldKernel, journal = "Linux version 6.1.", "started the commit journal"
	settings, file := managed(t), bundled(t, built("cairn-amd64.img"))
	v := newVM(t, machine.Config{Memory: 384, Disk: diskOf(t, flashedFile(t, built("release.img"), forEarlierRelease(settings)), gigabyte)})
	v.on()
	wantText(t, v.await("Linux version"), oldKernel)
	v.serves()
	v.use("-keep", "before")
	a := v.adminWith("cairn-1fd5b15", settings)

	outcome := make(chan error, 1)
	go func() {
		_, err := a.try("cluster", "update", file)
		outcome <- err
	}()
	v.await(`msg="this version is on trial"`)
	v.serves()
	v.use("-find", "before")
	v.use("-keep", "trial")
	check(t, v.Cut(nil))
	if v.reported("passed its trial") > 0 {
		t.Fatal("the clients took longer than the trial")
	}
	if v.reported(journal) > 0 {
		t.Error("a version on trial uses the commit journal")
	}
	for attempt := 2; ; attempt++ {
		v.on()
		if strings.Contains(v.await("Linux version"), oldKernel) {
			break
		}
		if v.Kill(); attempt > 3 {
			t.Fatalf("the boot loader tries the new version %d times", attempt)
		}
	}
	v.serves()
	wantText(t, fmt.Sprint(<-outcome), "went back to version 1fd5b15")
	v.use("-find", "before")
	v.use("-find", "trial")
	v.use("-keep", "back")

	a.run("cluster", "update", file)
	if status := a.run("machine", "status"); strings.Contains(status, "1fd5b15") || strings.Contains(status, "on trial") {
		t.Errorf("after the second attempt: %s", status)
	}
	for _, name := range []string{"before", "trial", "back"} {
		v.use("-find", name)
	}
	eventually(t, "use the new format", func() error {
		if v.use(); v.reported(journal) == 0 {
			return fmt.Errorf("the node has not logged %q", journal)
		}
		return nil
	})
}

// An encrypted machine of the release b0ad1b00, with 256 MB, takes this build as an update, rolls
// back after power cuts, and keeps it at the second attempt. Its TPM unlocks each version.
func TestReleaseWithEncryption(t *testing.T) {
	t.Parallel()
	s, file := newShop(t, 1, "--tpm"), bundled(t, built("cairn-amd64.img"))
	options, power := softwareTPM(t)
	d := diskOf(t, flashedFile(t, built("encrypting.img"), forEarlierRelease(s.settings)), gigabyte)
	v := newVM(t, machine.Config{Disk: d, More: options})
	boot := func() { cutAll(v); power(); v.on(); v.await("Linux version") }
	boot()
	a := s.login(v)
	wantText(t, a.run("machine", "status"), "version b0ad1b00")
	s.plant(v, a)
	s.write(v)

	wantText(t, sendUpdate(v, file), updateAccepted)
	v.await(onTrial)
	s.verify(v)
	s.write(v)
	if v.reported("passed its trial") > 0 {
		t.Fatal("the clients took longer than the trial")
	}
	for range 3 { // the boot loader's two other attempts, and the fallback
		boot()
	}
	v.await("unlocked by the TPM")
	s.verify(v)
	wantText(t, s.login(v).run("machine", "status"), "version b0ad1b00", "in slot a")
	s.write(v)

	a.run("cluster", "update", file)
	v.await("passed its trial")
	wantText(t, a.run("machine", "status"), "in slot b")
	s.write(v)

	// This build installs updates on an encrypted machine too.
	wantText(t, sendUpdate(v, file), updateAccepted)
	a.awaitOutput("in slot a", "machine", "status")
	s.verify(v)
	wantText(t, a.run("user", "list"), s.planted["user"])
	cutAll(v)
	s.wantHidden(d)
}

// A panic of PID 1 is reported after the reboot. The machine also has what packet steering needs:
// four CPUs, and a gigabit card with one queue.
func TestFirstBootAfterPanic(t *testing.T) {
	t.Parallel()
	const message = "panic: the test's own bug"
	image := flashedFile(t, built("cairn-amd64.img"), open)
	v := newVM(t, machine.Config{
		Kernel: built("kernel-amd64"), Initrd: built("initrd-crash"), CommandLine: "console=tty0 console=ttyS0,115200 panic=1 loglevel=6 gpt rootfstype=ramfs",
		Processors: 4, Memory: 384, Card: "e1000e", More: []string{"-drive", "if=virtio,format=raw,cache=unsafe,file=" + image},
	})
	v.on()
	v.await("crash: " + message) // from the kernel log, which every console shows
	wantText(t, v.await("tuned the kernel for a network link"), "rps_cpus")
	v.off()
	if v.reported("cannot unmount") > 0 {
		t.Error("the crash file keeps the data partition busy")
	}
	log, err := os.ReadFile(extracted(t, image, "::cairn.log"))
	check(t, err)
	wantText(t, string(log), "cairn crashed", message, "\nmain.faultyComponent()")
}
