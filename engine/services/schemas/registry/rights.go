package registry

import (
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/auth/acl"
	"cairn/engine/format/schemafmt"
	"cairn/engine/services/schemas/subjects"
)

// Subjects have no ACLs of their own. Those of the topic T apply to T-key and T-value, and any other
// subject counts as a topic with its whole name. A client that may read a schema may also read all
// that the schema references.

const keySuffix, valueSuffix = "-key", "-value"

func topicOf(subject string) string {
	if topic, ok := strings.CutSuffix(subject, valueSuffix); ok {
		return topic
	}
	return strings.TrimSuffix(subject, keySuffix)
}

// mayRead needs Describe, which Read and Write imply. In a mirror, a topic's ACLs also cover the
// central names of its subjects.
func (s *Session) mayRead(subject string) bool {
	if s.permits(acl.Describe, acl.Topic, topicOf(subject)) {
		return true
	}
	if s.mirrored == nil && s.Mirror() != nil && s.Mirror().Subject != nil {
		s.mirrored = map[string]bool{}
		for t := range s.registry.Catalog().Topics() {
			if s.permits(acl.Describe, acl.Topic, t.Name) {
				s.mirrored[s.Mirror().Subject(t.Name+keySuffix)], s.mirrored[s.Mirror().Subject(t.Name+valueSuffix)] = true, true
			}
		}
	}
	return s.mirrored[subject]
}

// mayReadAny reports whether one of the versions, or one that references them, is readable.
func (s *Session) mayReadAny(queue ...*subjects.Version) bool {
	seen := map[*subjects.Version]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if v := queue[0]; !seen[v] {
			if seen[v] = true; s.mayRead(v.Subject) {
				return true
			}
			queue = slices.AppendSeq(queue, s.State.Referrers(v))
		}
	}
	return false
}

func (s *Session) checkRead(subject string) error {
	if s.mayRead(subject) {
		return nil
	}
	return s.checkTopic(acl.Describe, subject)
}

func (s *Session) checkSchema(id int32) error {
	for v := range s.State.Uses(id) {
		if s.mayReadAny(v) {
			return nil
		}
	}
	return subjects.Forbidden.Errorf("Not authorized: schema %d needs an ACL that allows Describe on the topic of one of its subjects", id)
}

// checkVersion does not reveal whether an unreadable version exists.
func (s *Session) checkVersion(subject string, number int32, deleted bool) error {
	err := s.checkRead(subject)
	if err != nil {
		if v, _ := s.State.Version(s.stored(subject), number, deleted); v != nil && s.mayReadAny(v) {
			return nil
		}
	}
	return err
}

// checkReferences keeps a client from making a schema readable by referencing it.
func (s *Session) checkReferences(q *api.NewSchema) error {
	for _, r := range q.References[:min(len(q.References), schemafmt.ImportsMax)] { // more are refused later
		if err := s.checkVersion(r.Subject, r.Version, r.Version > 0); err != nil {
			return err
		}
	}
	return nil
}

// checkConfigure lets writers set a subject's level, as some serializers do.
func (s *Session) checkConfigure(subject string, change subjects.Change) error {
	switch {
	case subject == subjects.Global || change.Mode != "":
		return s.checkCluster()
	case s.permits(acl.AlterConfigs, acl.Topic, topicOf(subject)):
		return nil
	}
	return s.checkTopic(acl.Write, subject)
}

func (s *Session) checkTopic(o acl.Operation, subject string) error {
	if s.permits(o, acl.Topic, topicOf(subject)) {
		return nil
	}
	return subjects.Forbidden.Errorf("Not authorized: subject %.300q needs an ACL that allows %s on the topic %.300q", subject, o, topicOf(subject))
}

func (s *Session) checkCluster() error {
	if s.permits(acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return nil
	}
	return subjects.Forbidden.Errorf("Not authorized: this needs the admin role, or an ACL that allows AlterConfigs on the cluster")
}
