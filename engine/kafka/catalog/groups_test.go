package catalog

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// A group may have any name; its znode has one that ZooKeeper allows, and gives the group's back.
func TestGroupConfigsOfAnyName(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		group := rapid.OneOf(rapid.StringN(1, 50, 200), rapid.SampledFrom([]string{".", "..", "a/b", "100%", "%2E", "/", "\x00"})).Draw(t, "group")
		path := GroupConfigPath(group)
		name := strings.TrimPrefix(path, groupConfigsPath+"/")
		if name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00") {
			t.Fatalf("znode %q", path)
		}
		change := Change{Kind: Created, Path: path, Data: EncodeConfig(map[string]string{"a": "b"})}
		s := Project(Empty(Base{}), Batch{Zxid: 1, Changes: []Change{change}})
		if got, ok := s.GroupOverrides(group); !ok || got["a"] != "b" || len(s.Problems) > 0 {
			t.Fatalf("%q: %v %v %v", group, got, ok, s.Problems)
		}
		change.Kind = Deleted
		if _, ok := Project(s, Batch{Zxid: 2, Changes: []Change{change}}).GroupOverrides(group); ok {
			t.Fatalf("%q stays", group)
		}
	})
}
