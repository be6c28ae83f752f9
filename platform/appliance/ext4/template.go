//go:build ignore

// Command template makes template.gz with mke2fs (e2fsprogs 1.47 or later):
//
//	go generate ./platform/appliance/ext4
//
// The result depends only on the options below and on the version of mke2fs. template.gz holds,
// for each block that is not all zero: its number (4 bytes, big endian) and its content.
package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"log"
	"os"
	"os/exec"
)

const blockSize = 4096

func main() {
	const file = "template.img"
	defer os.Remove(file)
	cmd := exec.Command("mke2fs", "-F", "-q", "-t", "ext4", "-b", "4096", "-L", "cairn-data",
		"-U", "6361726e-0000-4000-8000-00000000da7a",
		"-e", "remount-ro",
		"-m", "0", // reserve no blocks for root, because cairn runs as root
		"-I", "256", "-N", "2048", // 2048 inodes per 128 MiB, because log segments are large
		"-J", "size=16", // MiB
		// metadata_csum_seed stores the checksum seed separately from the UUID, so that each
		// machine can change the UUID without rewriting checksums.
		"-O", "none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,"+
			"large_file,huge_file,dir_nlink,extra_isize,metadata_csum,metadata_csum_seed",
		// Reserve group descriptors for growth to 4 TiB. If more were reserved, a resize would need
		// over a quarter of the journal for one transaction, which the kernel refuses.
		"-E", "hash_seed=6361726e-0000-4000-8000-00000000da7a,resize=1073741824,"+
			"lazy_itable_init=0,lazy_journal_init=0,nodiscard,root_owner=0:0",
		file, "64M")
	cmd.Env = append(os.Environ(), "E2FSPROGS_FAKE_TIME=1735689600", "MKE2FS_CONFIG=/dev/null")
	cmd.Stderr = os.Stderr
	check(cmd.Run())
	image, err := os.ReadFile(file)
	check(err)
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	check(err)
	for i := 0; i < len(image); i += blockSize {
		if block := image[i : i+blockSize]; !bytes.Equal(block, make([]byte, blockSize)) {
			check(binary.Write(w, binary.BigEndian, uint32(i/blockSize)))
			_, err := w.Write(block)
			check(err)
		}
	}
	check(w.Close())
	check(os.WriteFile("template.gz", out.Bytes(), 0o644))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
