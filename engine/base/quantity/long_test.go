package quantity

import (
	"testing"
)

func TestLongDurationsInWords(t *testing.T) {
	for text, want := range map[string]string{
		"6m": "6 minutes", "6mo": "180 days", "6 Months": "180 days", "1y": "1 year", "1.5y": "1 year 182 days 12 hours", "7 days": "7 days",
		"1001ms": "1 second 1 millisecond", "0s": "0 seconds", "6M": "", "y": "", "-1y": "", "300y": "", "1..2mo": "",
	} {
		d, err := LongDuration(text)
		if (err != nil) != (want == "") || (err == nil && Words(d) != want) {
			t.Errorf("%s gives %s, %v", text, Words(d), err)
		}
	}
}
