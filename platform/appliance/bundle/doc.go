// Package bundle reads and writes update files, which contain a new version of the appliance image.
// A file is signed and built for one type of board. Its manifest comes first, so a machine can
// verify it before storing anything, and can then stream the files straight to their destination.
//
// The format, with big-endian numbers:
//
//	0    8  "cairnUPD"
//	8    4  length of the manifest, at most 64 KiB
//	12   n  manifest in JSON: version, board, index, and name, size and SHA-256 of each file
//	12+n 1  number of signatures, 1 to 8
//	     96 each: public key (32), Ed25519 signature (64) of all bytes before the number
//	     …  the files, one after the other, in the manifest's order
//
// Nothing may follow the last file. One trusted signature is enough, which allows key rotation in
// two steps: an update signed with the old key installs the new key, and later updates are signed
// with the new key. While some machines still lack the new key, sign with both.
//
// The package starts no goroutine. It does not know about slots, and does not decide when to
// update.
package bundle
