package rights

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	v1 "cairn/engine/api"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// TablePath has a child for each ACL, which never changes. Earlier releases replicate it unread.
const TablePath = znode.PathSecret + "/mqtt-acls"

// NameOf returns the name of an ACL's znode, whose data is the ACL as JSON.
func NameOf(a v1.MQTTACL) string {
	text := a.Permission + "\n" + a.User + "\n" + a.Operation + "\n" + a.Filter
	if a.Mosquitto != "" { // an earlier release computes another name, and so does not misread the ACL
		text += "\n" + a.Mosquitto
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

// Decode parses and validates an ACL's znode.
func Decode(name string, data []byte) (a v1.MQTTACL, _ error) {
	if err := json.Unmarshal(data, &a); err != nil {
		return a, err
	}
	if name != NameOf(a) {
		return a, errors.New("the name of the MQTT ACL does not match its content")
	}
	return a, Validate(a)
}

// table is this node's copy of the ACLs, which stays readable without a quorum.
type table struct {
	// version grows with each change of the ACLs or of the users.
	version atomic.Uint64

	mu         sync.Mutex // protects the fields below; no other lock is taken while it is held
	byPath     map[string]v1.MQTTACL
	byUser     map[string][]v1.MQTTACL // a stored slice is never modified
	unreadable map[string]bool         // by path
}

// apply runs on the ensemble's goroutine.
func (t *table) apply(b ensemble.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.version.Add(1)
	if b.Initial || t.byPath == nil {
		t.byPath, t.byUser, t.unreadable = map[string]v1.MQTTACL{}, map[string][]v1.MQTTACL{}, map[string]bool{}
	}
	for _, c := range b.Changes {
		switch {
		case path.Dir(c.Path) != TablePath:
		case c.Kind == jute.EventNodeDeleted:
			t.remove(c.Path)
		case c.Kind == jute.EventNodeCreated || c.Kind == jute.EventNodeDataChanged:
			t.remove(c.Path)
			if a, err := Decode(path.Base(c.Path), c.Data); err != nil {
				t.unreadable[c.Path] = true
			} else {
				t.byPath[c.Path], t.byUser[a.User] = a, append(t.byUser[a.User], a)
			}
		}
	}
}

func (t *table) remove(at string) {
	delete(t.unreadable, at)
	old, ok := t.byPath[at]
	if !ok {
		return
	}
	delete(t.byPath, at)
	t.byUser[old.User] = slices.DeleteFunc(slices.Clone(t.byUser[old.User]), func(a v1.MQTTACL) bool { return a == old })
	if len(t.byUser[old.User]) == 0 {
		delete(t.byUser, old.User)
	}
}

// rulesOf returns the ACLs that apply to a user. An unreadable ACL may be a denial, so it voids all.
func (t *table) rulesOf(user string) (_ ruleSet, tableEmpty bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.unreadable) > 0 {
		return ruleSet{}, false
	}
	return ruleSet{t.byUser[user], t.byUser[everyone]}, len(t.byPath) == 0
}

func (t *table) count() (valid, unreadable int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byPath), len(t.unreadable)
}
