package authority

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// Subject formats a certificate's subject as Java's X500Principal.getName does, because Kafka and
// ZooKeeper ACLs identify clients by that string. The format is RFC 2253, with only that RFC's
// keywords. Other attributes, such as emailAddress, appear as an OID and a hex-encoded value.
func Subject(c *x509.Certificate) string {
	var names []attributesSET
	if rest, err := asn1.Unmarshal(c.RawSubject, &names); err != nil || len(rest) > 0 {
		return ""
	}
	slices.Reverse(names)
	var b strings.Builder
	for i, set := range names {
		for j, a := range set {
			switch {
			case j > 0:
				b.WriteByte('+')
			case i > 0:
				b.WriteByte(',')
			}
			a.write(&b)
		}
	}
	return b.String()
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributesSET is a list of attributes. The SET suffix makes encoding/asn1 parse it as a SET.
type attributesSET []attribute

// keywords maps OIDs to the attribute keywords of RFC 2253, section 2.3.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.6": "C", "2.5.4.9": "STREET",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// texts lists the ASN.1 tags whose values are formatted as strings.
var texts = []int{
	asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagBMPString, 28, // UniversalString
}

func (a attribute) write(b *strings.Builder) {
	keyword, known := keywords[a.Type.String()]
	if !known || a.Value.Class != asn1.ClassUniversal || !slices.Contains(texts, a.Value.Tag) {
		if !known {
			keyword = a.Type.String()
		}
		b.WriteString(keyword + "=#" + hex.EncodeToString(a.Value.FullBytes))
		return
	}
	b.WriteString(keyword + "=")
	text := strings.ToValidUTF8(string(a.Value.Bytes), "\ufffd")
	first, last := len(text)-len(strings.TrimLeft(text, " ")), len(strings.TrimRight(text, " "))
	for i, r := range text {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, r), r == ' ' && (i < first || i >= last):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
}
