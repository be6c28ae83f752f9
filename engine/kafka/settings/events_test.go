package settings

import (
	"maps"
	"testing"
)

// The broker's defaults do not weaken a topic that is conditional or audited.
//
// Settings: cairn.append, cairn.key.index, cairn.audit.
func TestEventSettingsOverrideTheDefaults(t *testing.T) {
	b := NewBroker(NewStatic(nil, nil), map[string]string{
		"log.cleanup.policy": "compact", "log.retention.bytes": "5", "unclean.leader.election.enable": "true",
	}, nil)
	given := map[string]string{"cairn.append": "conditional"}
	c := b.Topic(given)
	if !c.Conditional || !c.KeyIndex || c.Compact || c.Retention >= 0 || c.RetentionBytes >= 0 || !c.RefuseWhenFull || c.Audit {
		t.Errorf("conditional: %+v", c)
	}
	if len(given) != 1 {
		t.Errorf("the overrides were modified: %v", given)
	}
	if a := b.Topic(map[string]string{"cairn.audit": " TRUE "}); !a.Audit || a.Compact || a.UncleanElection || a.KeyIndex || a.RetentionBytes != 5 {
		t.Errorf("audited: %+v", a)
	}
	off := map[string]string{"cairn.append": "any", "cairn.audit": "false", "cairn.key.index": "true"}
	if p := b.Topic(off); !maps.Equal(Implied(off), off) || !p.Compact || !p.KeyIndex || p.Conditional {
		t.Errorf("only indexed: %+v", p)
	}
}
