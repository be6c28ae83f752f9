package engine_test

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"testing"

	"cairn/engine/kafka/catalog"
)

// topicLike matches a string that is only a reserved name, or a pattern for such names.
var topicLike = regexp.MustCompile(`^__[\w.*-]*$`)

// Code asks the table in kafka/catalog/internaltopics.go how to treat a topic, so that a new row
// applies everywhere. Code for one particular topic uses that topic's constant.
func TestOnlyTheTableSpellsInternalTopics(t *testing.T) {
	declared := 0
	for name := range load(t) {
		for _, f := range sources(t, name) {
			isTable := false
			var spelled []string
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.ValueSpec: // limits.TransformPrefix is a released name
					isTable = isTable || f.Name.Name == "catalog" && n.Names[0].Name == "internalTopics" ||
						f.Name.Name == "limits" && n.Names[0].Name == "TransformPrefix"
				case *ast.BasicLit:
					if s, _ := strconv.Unquote(n.Value); n.Kind == token.STRING && spellsInternalTopic(s) {
						spelled = append(spelled, s)
					}
				case *ast.SelectorExpr:
					if n.Sel.Name == "TransformPrefix" && f.Name.Name != "transform" {
						spelled = append(spelled, n.Sel.Name)
					}
				}
			}
			if isTable {
				declared += len(spelled)
			} else if spelled != nil {
				t.Errorf("%s spells %q: use catalog.RulesOf, or a constant of package catalog", name, spelled)
			}
		}
	}
	if declared == 0 {
		t.Fatal("the table spells no name: the search is broken")
	}
}

func spellsInternalTopic(s string) bool {
	return topicLike.MatchString(s) &&
		(catalog.IsHidden(s) || s == catalog.MetadataTopic || s == catalog.ReservedPrefix || s == catalog.ReservedPrefix+".*")
}
