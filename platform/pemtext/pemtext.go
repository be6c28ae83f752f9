// Package pemtext reads PEM text as editors, shells and configuration tools leave it. It restores
// the layout that RFC 7468 defines, and leaves the decoding to encoding/pem. It accepts:
//
//   - UTF-8 with or without a byte-order mark, and UTF-16;
//   - any line endings, indentation and blank lines;
//   - spaces or the two characters \n in place of line breaks, as in properties files and
//     environment variables;
//   - files that were concatenated without a line break between them.
//
// A block whose BEGIN line starts with # is a comment, and is skipped. The package does no I/O.
package pemtext

import (
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"

	"cairn/platform/plaintext"
)

var (
	// boundary matches the BEGIN or END line of a block, up to the first dash after the label. As
	// in Kafka, the number of dashes does not matter.
	boundary = regexp.MustCompile(`-[ \t]*(BEGIN|END)\s+([A-Z0-9][A-Z0-9 \t\n]*)-`)
	// header matches a header such as DEK-Info (RFC 1421) at the start of a block's content.
	header = regexp.MustCompile(`^\s*([A-Za-z][A-Za-z-]*):[ \t]*(.*)\n`)

	// whitespace converts substitutes for line breaks and spaces, and removes byte-order marks.
	whitespace = strings.NewReplacer("\r\n", "\n", "\r", "\n", `\r`, "", `\n`, "\n", "\\\r\n", "\n", "\\\n", "\n", "\u00a0", " ", "\ufeff", "")
)

// Decode returns the PEM blocks in a text, and an error for each block that is damaged. The errors
// contain none of a block's content.
func Decode(data []byte) (blocks []*pem.Block, damaged []error) {
	decoded := plaintext.Decode(data)
	text := whitespace.Replace(withoutComments(string(decoded)))
	marks := boundary.FindAllStringSubmatchIndex(text, -1)
	isBegin := func(i int) bool { return text[marks[i][2]:marks[i][3]] == "BEGIN" }
	label := func(i int) string { return strings.Join(strings.Fields(text[marks[i][4]:marks[i][5]]), " ") }
	for i := range marks {
		if !isBegin(i) {
			continue
		}
		problem := "has no matching END line"
		if i+1 < len(marks) && !isBegin(i+1) && label(i+1) == label(i) {
			if block := decodeBlock(label(i), text[marks[i][1]:marks[i+1][0]]); block != nil {
				blocks = append(blocks, block)
				continue
			}
			problem = "is not valid base64"
		}
		damaged = append(damaged, fmt.Errorf("PEM block %d (%.40s) %s", len(blocks)+len(damaged)+1, label(i), problem))
	}
	return blocks, damaged
}

// withoutComments removes the lines that start with #.
func withoutComments(text string) string {
	if !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(strings.TrimLeft(line, " \t\ufeff"), "#") {
			b.WriteString(line)
		}
	}
	return b.String()
}

// decodeBlock decodes the content between two boundaries. It returns nil if the content is damaged.
func decodeBlock(label, content string) *pem.Block {
	content = strings.Trim(content, "-")
	headers := map[string]string{}
	for m := header.FindStringSubmatch(content); m != nil; m = header.FindStringSubmatch(content) {
		headers[m[1]], content = strings.TrimSpace(m[2]), content[len(m[0]):]
	}
	content = strings.Join(strings.Fields(content), "")
	block, _ := pem.Decode(fmt.Appendf(nil, "-----BEGIN %[1]s-----\n%[2]s\n-----END %[1]s-----\n", label, content))
	if block == nil || len(block.Bytes) == 0 {
		return nil
	}
	block.Headers = headers
	return block
}
