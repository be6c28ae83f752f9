package cli

import "testing"

func TestCountInAPhrase(t *testing.T) {
	for want, got := range map[string]string{
		"1 replica began moving":  CountIn(1, "replica(s) began moving"),
		"6 replicas began moving": CountIn(6, "replica(s) began moving"),
		"2 moved":                 CountIn(2, "moved"),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
