package pemtext

import (
	"bytes"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

var (
	key         = &pem.Block{Type: "EC PRIVATE KEY", Bytes: bytes.Repeat([]byte("key\xfb\xff"), 30)}
	certificate = &pem.Block{Type: "CERTIFICATE", Bytes: bytes.Repeat([]byte("certificate"), 20)}
	first       = string(pem.EncodeToMemory(key))
	second      = string(pem.EncodeToMemory(certificate))
)

func same(a, b *pem.Block) bool { return a.Type == b.Type && bytes.Equal(a.Bytes, b.Bytes) }

func variants() map[string]string {
	breaks := func(with string) string { return strings.ReplaceAll(first+second, "\n", with) }
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + breaks("\r\n"))) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	return map[string]string{
		"clean":                     first + second,
		"CRLF":                      breaks("\r\n"),
		"CR":                        "# a comment\r" + breaks("\r"),
		"blank lines":               breaks("\n\n"),
		"trailing spaces":           breaks(" \t\n"),
		"indented":                  "  " + breaks("\n  "),
		"indented by a web page":    breaks("\n\u00a0\u00a0"),
		"one line":                  breaks(" "),
		"no line breaks":            breaks(""),
		"escaped line breaks":       `"` + breaks(`\r\n`) + `"`,
		"continued lines":           breaks(" \\\n    "),
		"concatenated":              strings.TrimSpace(first) + second,
		"two byte-order marks":      "\ufeff" + first + "\ufeff" + second,
		"UTF-16":                    string(wide),
		"four dashes":               strings.ReplaceAll(first+second, "-----", "----"),
		"text of openssl pkcs12":    "Bag Attributes\n    localKeyID: 01\n" + first + "subject=CN = a-b\n" + second,
		"a block as a comment":      first + "# " + strings.ReplaceAll(strings.TrimSpace(second), "\n", "\n# ") + "\n" + second,
		"a BEGIN line as a comment": first + "#" + second + second,
		"one line as a comment":     first + "#" + strings.ReplaceAll(second, "\n", `\n`) + "\n" + second,
	}
}

func TestTextAsPeopleSaveIt(t *testing.T) {
	for name, text := range variants() {
		blocks, damaged := Decode([]byte(text))
		if len(damaged) > 0 || !slices.EqualFunc(blocks, []*pem.Block{key, certificate}, same) {
			t.Errorf("%s: %d blocks, %v", name, len(blocks), damaged)
		}
	}
}

func TestHeadersAreKept(t *testing.T) {
	text := strings.Replace(first, "-----\n", "-----\r\n  Proc-Type: 4,ENCRYPTED\r\n  DEK-Info: AES-128-CBC,00\r\n\r\n", 1)
	if blocks, _ := Decode([]byte(text)); len(blocks) != 1 || !same(blocks[0], key) || blocks[0].Headers["DEK-Info"] != "AES-128-CBC,00" {
		t.Errorf("%+v", blocks)
	}
}

func TestDamageIsNamed(t *testing.T) {
	for want, text := range map[string]string{
		"PEM block 1 (EC PRIVATE KEY) has no matching END line": first[:100] + second,
		"PEM block 2 (EC PRIVATE KEY) has no matching END line": second + strings.Replace(first, "END EC", "END RSA", 1),
		"PEM block 1 (EC PRIVATE KEY) is not valid base64":      first[:50] + "…" + first[60:] + second,
	} {
		blocks, damaged := Decode([]byte(text))
		if err := errors.Join(damaged...); err == nil || err.Error() != want || len(blocks) != 1 || !same(blocks[0], certificate) {
			t.Errorf("%d blocks, %v, want %s", len(blocks), err, want)
		}
	}
}

// Whatever Decode returns is returned again after encoding/pem has encoded it.
func FuzzDecode(f *testing.F) {
	for _, text := range variants() {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		blocks, _ := Decode(data)
		for _, b := range blocks {
			again, damaged := Decode(pem.EncodeToMemory(&pem.Block{Type: b.Type, Bytes: b.Bytes}))
			if len(damaged) > 0 || len(again) != 1 || !same(again[0], b) {
				t.Errorf("%+v became %+v, %v", b, again, damaged)
			}
		}
	})
}
