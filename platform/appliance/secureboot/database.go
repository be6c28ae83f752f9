package secureboot

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// A signature database is a series of EFI_SIGNATURE_LISTs, with little-endian sizes:
//
//	0 type 16 | 16 list size 4 | 20 header size 4 | 24 entry size 4 | 28 header | entries
//
// Each entry is its owner's GUID, followed by the data.
const (
	listHeaderBytes = 28
	guidBytes       = 16

	typeCertificate     = "\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72" // EFI_CERT_X509_GUID
	typeHash            = "\x26\x16\xc4\xc1\x4c\x50\x92\x40\xac\xa9\x41\xf9\x36\x93\x43\x28" // EFI_CERT_SHA256_GUID
	typeCertificateHash = "\x92\xa4\xd2\x3b\xc0\x96\x79\x40\xb4\x20\xfc\xf9\x8e\xf1\x03\xed" // EFI_CERT_X509_SHA256_GUID
)

type digest = [sha256.Size]byte

// database is the content of the firmware's variable db or dbx.
type database struct {
	certificates      []*x509.Certificate
	hashes            []digest // of executables
	certificateHashes []digest // of the signed part of certificates
}

// readDatabase reads a signature database. A variable that does not exist is an empty database.
func readDatabase(variables fs.FS, name string) (d database, _ error) {
	b, err := variable(variables, name)
	if err == nil {
		d, err = parseDatabase(b)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d, fmt.Errorf("read the Secure Boot variable %s: %w", name, err)
	}
	return d, nil
}

func parseDatabase(b []byte) (d database, _ error) {
	for len(b) > 0 {
		if len(b) < listHeaderBytes {
			return d, errors.New("truncated signature list")
		}
		field := func(at int) int64 { return int64(binary.LittleEndian.Uint32(b[at:])) }
		size, first, each := field(16), listHeaderBytes+field(20), field(24)
		if size > int64(len(b)) || first > size || each <= guidBytes {
			return d, fmt.Errorf("invalid signature list of %d bytes with entries of %d bytes", size, each)
		}
		for at := first; at+each <= size; at += each {
			d.add(string(b[:guidBytes]), b[at+guidBytes:at+each])
		}
		b = b[size:]
	}
	return d, nil
}

// add adds an entry. It skips unknown types, and vendors' certificates that Go cannot parse.
func (d *database) add(kind string, data []byte) {
	switch {
	case kind == typeCertificate:
		if c, err := x509.ParseCertificate(data); err == nil {
			d.certificates = append(d.certificates, c)
		}
	case len(data) < sha256.Size:
	case kind == typeHash:
		d.hashes = append(d.hashes, digest(data))
	case kind == typeCertificateHash:
		d.certificateHashes = append(d.certificateHashes, digest(data))
	}
}

// covers reports whether the database has the certificate or its issuer. Like the firmware, it
// ignores validity periods.
func (d database) covers(c *x509.Certificate) bool {
	return slices.Contains(d.certificateHashes, sha256.Sum256(c.RawTBSCertificate)) ||
		slices.ContainsFunc(d.certificates, func(known *x509.Certificate) bool { return known.Equal(c) || issued(known, c) })
}

func issued(issuer, c *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(issuer) == nil
}
