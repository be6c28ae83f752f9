package charset

import (
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	for names, c := range map[string]struct{ file, want string }{
		"auto binary UTF8 utf_8 csUTF8":                {"é\xff", "é\xff"},
		"utf-16 UTF16LE utf-16-le":                     {"\xe9\x00", "é"},
		"utf-16be":                                     {"\x00\xe9", "é"},
		"Windows-1252 windows1252 windows_1252 cp1252": {"\x80", "€"},
		"iso-8859-1 latin1 latin-1":                    {"\x80\xe9", "\u0080é"},
		"iso-8859-15 iso885915 latin9":                 {"\xa4", "€"},
		"windows-874 cp874":                            {"\xa1", "ก"},
		"ibm437 cp437 ibm850 cp-850":                   {"\x81", "ü"},
		"koi8-r KOI8R":                                 {"\xc1", "а"},
		"macintosh":                                    {"\x9f", "ü"},
		"shift_jis cp932 windows-31j":                  {"\x89\xb7", "温"},
	} {
		for name := range strings.FieldsSeq(names) {
			found, err := Lookup(name)
			if err != nil {
				t.Error(err)
				continue
			}
			if got, _ := found.Encoding.NewDecoder().String(c.file); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		}
	}
}

func TestUnsupportedNames(t *testing.T) {
	for _, name := range []string{"", "klingon", "ibm037", "iso-2022-jp", "utf-32", "replacement"} {
		if _, err := Lookup(name); err == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}
