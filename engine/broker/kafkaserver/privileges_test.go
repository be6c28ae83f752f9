package kafkaserver

import "testing"

// The client ids are literals, because nodes of earlier releases send and expect them.
func TestOnlyAnInternalConnectionGetsTheRoleThatItDeclares(t *testing.T) {
	const admin = changeProtected | writeInternal
	for id, want := range map[string]struct{ internal, other privileges }{
		"__cairn_backup":  {runBackups | appendVerbatim | changeProtected, 0},
		"cairn-schemas":   {appendAtOffset | appendVerbatim | changeRegistryTopic, 0},
		"cairn-logs":      {appendFlushed, 0},
		"cairn-connect-a": {changeProtected, 0},
		"__admin_client":  {admin, admin},
		"kgo":             {0, 0},
	} {
		for l, want := range map[*listener]privileges{localListener: want.internal, delegatedListener: want.other, {}: want.other} {
			c := &conn{listener: l}
			c.identify([]byte(id))
			if c.privileges != want {
				t.Errorf("%s on the listener %q has %07b, want %07b", id, l.config.Name, c.privileges, want)
			}
			c.identify(nil)
			if c.privileges != 0 {
				t.Errorf("%s keeps %07b without its client id", id, c.privileges)
			}
		}
	}
}
