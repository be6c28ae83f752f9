package batch

import (
	"bytes"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func TestSingleLZ4BlocksNeedNoFrameReader(t *testing.T) {
	for _, c := range []struct {
		size, bytesMax int
		options        []lz4.Option
		opened         bool
	}{
		{1000, 1000, nil, true},
		{1000, 999, nil, false},
		{1 << 20, 2 << 20, []lz4.Option{lz4.ChecksumOption(false)}, true},
		{2 << 20, 4 << 20, nil, false},
		{100 << 10, 1 << 20, []lz4.Option{lz4.BlockSizeOption(lz4.Block64Kb)}, false},
		{1000, 1000, []lz4.Option{lz4.BlockChecksumOption(true)}, false},
	} {
		var frame bytes.Buffer
		content, w := bytes.Repeat([]byte("0123456789"), c.size/10), lz4.NewWriter(&frame)
		if err := w.Apply(c.options...); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(content); err != nil || w.Close() != nil {
			t.Fatal(err)
		}
		var s Streamer
		if got := s.openLZ4Block(frame.Bytes(), c.bytesMax); c.opened != (got != nil) || c.opened && !bytes.Equal(got, content) {
			t.Errorf("%+v: got %d bytes", c, len(got))
		}
		for n := range frame.Len() {
			if onlyLZ4Block(frame.Bytes()[:n]) != nil {
				t.Fatalf("%+v: a frame that is cut after %d bytes has a block", c, n)
			}
		}
	}
}
