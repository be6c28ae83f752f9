package secureboot

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"debug/pe"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
)

// Offsets and sizes in a 64-bit PE file, from Microsoft's "PE Format".
const (
	signaturePointerAt = 0x3c
	coffBytes          = 4 + 20 // with the PE signature
	checksumAt         = 64     // in the optional header
	tableEntryAt       = 144    // in the optional header: where the certificate table is
	tableEntryBytes    = 8
	certificateHeader  = 8 // WIN_CERTIFICATE: length 4, revision 2, type 2

	tableBytesMax = 1 << 20
)

var errSignature = errors.New("the update's Secure Boot signature does not match its contents; sign the image again")

// executable is an EFI executable's Authenticode hash and its PKCS #7 signatures.
type executable struct {
	hash       digest
	signatures [][]byte
}

// readExecutable hashes a file as "Windows Authenticode Portable Executable Signature Format"
// describes. It streams the file, which may be larger than the machine's free memory.
func readExecutable(r io.ReaderAt, size int64) (e executable, _ error) {
	file, err := pe.NewFile(r)
	if err != nil {
		return e, fmt.Errorf("not an EFI executable: %w", err)
	}
	header, ok := file.OptionalHeader.(*pe.OptionalHeader64)
	var pointer [4]byte
	if _, err := r.ReadAt(pointer[:], signaturePointerAt); err != nil || !ok {
		return e, errors.New("not a 64-bit EFI executable")
	}
	table := header.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY]
	if table.Size > tableBytesMax {
		return e, fmt.Errorf("the signatures have %d bytes, and at most %d are allowed", table.Size, tableBytesMax)
	}
	optional, hashed := int64(binary.LittleEndian.Uint32(pointer[:]))+coffBytes, int64(header.SizeOfHeaders)
	spans := [][2]int64{{0, optional + checksumAt}, {optional + checksumAt + 4, optional + tableEntryAt}, {optional + tableEntryAt + tableEntryBytes, hashed}}
	slices.SortFunc(file.Sections, func(a, b *pe.Section) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, s := range file.Sections {
		spans = append(spans, [2]int64{int64(s.Offset), int64(s.Offset) + int64(s.Size)})
		hashed += int64(s.Size)
	}
	hash := sha256.New()
	for _, span := range append(spans, [2]int64{hashed, size - int64(table.Size)}) {
		if _, err := io.Copy(hash, io.NewSectionReader(r, span[0], max(span[1]-span[0], 0))); err != nil {
			return e, err
		}
	}
	b, err := io.ReadAll(io.NewSectionReader(r, int64(table.VirtualAddress), int64(table.Size)))
	return executable{digest(hash.Sum(nil)), splitTable(b)}, err
}

// splitTable returns the signatures in a certificate table, whose entries are aligned to 8 bytes.
func splitTable(b []byte) (signatures [][]byte) {
	for len(b) >= certificateHeader {
		length := int64(binary.LittleEndian.Uint32(b))
		if length < certificateHeader || length > int64(len(b)) {
			break
		}
		signatures = append(signatures, b[certificateHeader:length])
		b = b[min((length+7)&^7, int64(len(b))):]
	}
	return signatures
}

// contentInfo is a PKCS #7 SignedData (RFC 2315) around Authenticode's SpcIndirectDataContent.
type contentInfo struct {
	Type   asn1.ObjectIdentifier
	Signed struct {
		Version    int
		Algorithms asn1.RawValue
		Content    struct {
			Type     asn1.ObjectIdentifier
			Indirect struct {
				Data   asn1.RawValue
				Digest struct {
					Algorithm pkix.AlgorithmIdentifier
					Value     []byte
				}
			} `asn1:"explicit,tag:0"`
		}
		Certificates asn1.RawValue `asn1:"tag:0"`
		Signers      []signerInfo  `asn1:"set"`
	} `asn1:"explicit,tag:0"`
}

type signerInfo struct {
	Version int
	ID      struct {
		Issuer asn1.RawValue
		Serial *big.Int
	}
	DigestAlgorithm pkix.AlgorithmIdentifier
	Attributes      asn1.RawValue `asn1:"tag:0"`
	Algorithm       pkix.AlgorithmIdentifier
	Signature       []byte
}

// signers verifies that a signature is for the given hash. It returns the signer's certificate,
// followed by those of its issuers that the signature includes.
func signers(blob []byte, hash digest) ([]*x509.Certificate, error) {
	var info contentInfo
	if _, err := asn1.Unmarshal(blob, &info); err != nil {
		return nil, fmt.Errorf("the update's Secure Boot signature is malformed: %w", err)
	}
	certificates, err := x509.ParseCertificates(info.Signed.Certificates.Bytes)
	if err != nil || len(info.Signed.Signers) != 1 || !bytes.Equal(info.Signed.Content.Indirect.Digest.Value, hash[:]) {
		return nil, errSignature
	}
	signer := info.Signed.Signers[0]
	signed := append([]byte{0x31}, signer.Attributes.FullBytes[1:]...) // the attributes are signed as a SET
	var chain []*x509.Certificate
	next := func(c *x509.Certificate) bool {
		if len(chain) > 0 {
			return issued(c, chain[len(chain)-1])
		}
		return c.SerialNumber.Cmp(signer.ID.Serial) == 0 && c.CheckSignature(x509.SHA256WithRSA, signed, signer.Signature) == nil
	}
	for i := slices.IndexFunc(certificates, next); i >= 0; i = slices.IndexFunc(certificates, next) {
		chain = append(chain, certificates[i])
		certificates = slices.Delete(certificates, i, i+1)
	}
	if len(chain) == 0 {
		return nil, errSignature
	}
	return chain, nil
}
