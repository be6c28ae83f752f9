package cli

import "testing"

func TestAPasswordFileInUTF16NeedsAByteOrderMark(t *testing.T) {
	const wide = "p\x00w\x00\r\x00\n\x00"
	if got, err := PasswordOf([]byte("\xff\xfe" + wide)); got != "pw" || err != nil {
		t.Errorf("with a mark: got %q, %v", got, err)
	}
	if got, err := PasswordOf([]byte(wide)); err == nil {
		t.Errorf("without a mark: got %q", got)
	}
}
