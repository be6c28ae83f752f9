package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"cairn/test/budget"
	"cairn/test/image/machine"
	"cairn/test/nodes/box"
)

const (
	diskSize  = 1 << 30 // of each machine; the image is smaller
	packedMax = budget.ImageMB * 1_000_000
	pollPace  = 20 * time.Millisecond
)

// flashed is the image of a board with settings on its boot partition.
func (s *suite) flashed(board, dir, settings string) (io.ReaderAt, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	image := filepath.Join(dir, "image")
	if out, err := exec.Command("cp", "--sparse=always", filepath.Join(s.built, "cairn-"+board+".img"), image).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("copy the image: %w: %s", err, out)
	}
	copying := exec.Command("mcopy", "-i", image+"@@4M", "-", "::cairn.toml")
	copying.Stdin = strings.NewReader(settings)
	if out, err := copying.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("put the settings onto the boot partition: %w: %s", err, out)
	}
	return os.Open(image)
}

// packed makes sure that the image is small enough to be sent around. People get it as .xz, which is
// smaller than this.
func (s *suite) packed(board string) error {
	image, err := os.Open(filepath.Join(s.built, "cairn-"+board+".img"))
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }() // it is only read
	var size counter
	w, err := zstd.NewWriter(&size)
	if err != nil {
		return err
	}
	if _, err := io.Copy(w, image); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	if size > packedMax {
		return fmt.Errorf("the packed image has %d MB, at most %d", size/1e6, budget.ImageMB)
	}
	fmt.Printf("ok     the packed image has %d MB  (at most %d)\n", size/1e6, budget.ImageMB)
	return nil
}

// counter counts what is written to it.
type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// serves waits until a machine is ready for clients.
func serves(ctx context.Context, m *machine.Machine) error {
	for !box.Ready(m.Address + ":9600") {
		select {
		case <-time.After(pollPace):
		case <-ctx.Done():
			return fmt.Errorf("%s does not serve: %w", m.Address, ctx.Err())
		}
	}
	return nil
}

// use has clients produce, consume and write a znode. More says what stays there for later.
func (s *suite) use(ctx context.Context, m *machine.Machine, more ...string) error {
	args := append([]string{"-patience", "2m", "-kafka", m.Address + ":9092", "-zookeeper", m.Address + ":2181"}, more...)
	if out, err := exec.CommandContext(ctx, filepath.Join(s.built, "round"), args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
