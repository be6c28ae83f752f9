package services_test

import (
	"os"
	"strings"
	"testing"
)

// Generated clients name their types after the schemas, whose names come from Go's type names. A
// release adds its new names to the file.
func TestReleasedSchemaNamesStay(t *testing.T) {
	schemas := readOpenAPI(openCluster(t)).Components.Schemas
	for name := range strings.FieldsSeq(string(must(os.ReadFile("testdata/schema-names.txt"))(t))) {
		if schemas[name] == nil {
			t.Errorf("the OpenAPI document has lost the schema %s: keep the name of its Go type", name)
		}
	}
}
