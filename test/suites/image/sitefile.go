package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"

	"cairn/test/clients"
	"cairn/test/image/disk"
)

const siteSecret = "the-password-of-the-till"

// copySiteFile writes a site file, with line ends of Windows, and copies it to the boot partition.
const copySiteFile = `printf '%s\r\n' '[topic."${site}-orders"]' 'partitions = 3' '[user.till]' 'password = { file = "secrets/till" }' >site.toml
echo 'site = "shop7"' >site-variables.toml
umask 077; mkdir secrets; echo ` + siteSecret + ` >secrets/till
mcopy -s -i image@@4M site.toml site-variables.toml secrets ::`

// addSiteFile puts a site file on the boot partition of the image in dir, from which d reads.
func addSiteFile(ctx context.Context, dir string, d *disk.Disk) error {
	copying := exec.CommandContext(ctx, "sh", "-ec", copySiteFile)
	copying.Dir = dir
	if out, err := copying.CombinedOutput(); err != nil {
		return fmt.Errorf("copy the site file: %w: %s", err, out)
	}
	return expectSecret(d, true)
}

// checkSiteFile waits until the machine has applied the site file and erased its secret.
func checkSiteFile(ctx context.Context, shell func(script, want string) error, d *disk.Disk) error {
	if err := clients.Until(ctx, func() error {
		return shell("cairn diff site.toml --var site=shop7; cairn topic list", "shop7-orders")
	}); err != nil {
		return err
	}
	if err := clients.Until(ctx, func() error { return expectSecret(d, false) }); err != nil {
		return err
	}
	fmt.Println("ok     the site file is applied, and its secret is nowhere on the disk")
	return nil
}

// expectSecret checks whether siteSecret is anywhere on the disk, free blocks included.
func expectSecret(d *disk.Disk, want bool) error {
	const step = 1 << 20
	buf, found := make([]byte, step+len(siteSecret)), false
	for at := int64(0); at < d.Size() && !found; at += step {
		n, err := d.ReadAt(buf[:min(int64(len(buf)), d.Size()-at)], at)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		found = bytes.Contains(buf[:n], []byte(siteSecret))
	}
	if found != want {
		return fmt.Errorf("the disk contains the secret: got %t, want %t", found, want)
	}
	return nil
}
