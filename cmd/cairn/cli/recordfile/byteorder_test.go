package recordfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheWrongByteOrderIsRefused(t *testing.T) {
	for _, c := range [][3]string{{"\x00h\x00i\x00\n", "utf-16le", "utf-16be"}, {"h\x00i\x00\n\x00", "utf-16be", "utf-16le"}} {
		file, wrong, right := strings.NewReader(c[0]), c[1], c[2]
		if _, err := openText(file, file.Size(), wrong); !strings.HasSuffix(fmt.Sprint(err), "--encoding "+right) {
			t.Errorf("%q as %s: %v", c[0], wrong, err)
		}
		if _, err := openText(file, file.Size(), right); err != nil {
			t.Errorf("%q as %s: %v", c[0], right, err)
		}
	}
}
