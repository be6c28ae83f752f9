package summarize

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLocalZoneName(t *testing.T) {
	link := filepath.Join(t.TempDir(), "localtime")
	if err := os.Symlink("../usr/share/zoneinfo/Asia/Tokyo", link); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"Asia/Tokyo", ":Asia/Tokyo", ":" + link} {
		t.Setenv("TZ", value)
		if name, ok := localZoneName(); name != "Asia/Tokyo" || !ok {
			t.Errorf("TZ=%s gives %q, %t", value, name, ok)
		}
	}
}
