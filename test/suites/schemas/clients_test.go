//go:build schemas

package schemas

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"cairn/test/harness"
)

func TestPythonSerializers(t *testing.T) {
	python := harness.Download(t, "python_env serializers", "$venv/bin/python")
	c := start(t, harness.Config{})
	harness.Output(t, "", python, harness.Source(t, "test/suites/schemas/testdata/serializers.py"), c.at(0).url, c.Brokers()[0])
	c.at(0).wantBody(versionsOf("google/api/label.proto"), "[1]")
}

func TestNodeSerializers(t *testing.T) {
	modules := harness.Download(t, `need npm npm; cached npm-serializers-1.10.1-4.1.0 npm install --silent --no-audit --no-fund --ignore-scripts \
		@confluentinc/schemaregistry@1.10.1 @kafkajs/confluent-schema-registry@4.1.0 --prefix`, "$cache/npm-serializers-1.10.1-4.1.0/node_modules")
	r := start(t, harness.Config{}).at(0)
	harness.Output(t, "", "env", "NODE_PATH="+modules, "node", harness.Source(t, "test/suites/schemas/testdata/serializers.js"), r.url)
	r.wantBody(versionsOf("confluent-Protobuf-value"), "[1]")
}

func TestFranzGo(t *testing.T) {
	client, err := sr.NewClient(sr.URLs(start(t, harness.Config{}).at(0).url))
	harness.Must(t, err)
	ctx := harness.Context(t)
	for typ, texts := range map[sr.SchemaType][3]string{ // a schema, a user of it, and an incompatible change
		sr.TypeAvro:     {avroWith("a"), `["null","Reading"]`, `"int"`},
		sr.TypeJSON:     {`{"type":"number"}`, `{"items":{"$ref":"base"}}`, `{"type":"integer"}`},
		sr.TypeProtobuf: {`syntax = "proto3"; message A {}`, `syntax = "proto3"; import "base"; message B { A a = 1; }`, `syntax = "proto3"; message C {}`},
	} {
		name := "base/" + typ.String()
		base, err := client.CreateSchema(ctx, name, sr.Schema{Type: typ, Schema: texts[0]})
		harness.Must(t, err)
		user, err := client.CreateSchema(ctx, typ.String(), sr.Schema{Type: typ, Schema: texts[1], References: []sr.SchemaReference{{Name: "base", Subject: name, Version: 1}}})
		harness.Must(t, err)
		byID, err := client.SchemaByID(ctx, user.ID)
		harness.Must(t, err, harness.Expect(byID.Schema == texts[1] && byID.Type == typ && len(byID.References) == 1, "by ID: %+v", byID))
		found, err := client.LookupSchema(ctx, name, base.Schema)
		harness.Must(t, err, harness.Expect(found.ID == base.ID, "lookup: %+v", found))
		referrers, err := client.SchemaReferences(ctx, name, 1)
		harness.Must(t, err, harness.Expect(len(referrers) == 1 && referrers[0].ID == user.ID, "referrers: %+v", referrers))
		verdict, err := client.CheckCompatibility(ctx, name, -1, sr.Schema{Type: typ, Schema: texts[2]})
		harness.Must(t, err, harness.Expect(!verdict.Is, "%s is compatible", texts[2]))
		_, err = client.DeleteSubject(ctx, name, sr.SoftDelete)
		if refusal, ok := errors.AsType[*sr.ResponseError](err); !ok || refusal.ErrorCode != 42206 {
			t.Fatalf("the deletion of a referenced subject gave %v", err)
		}
		for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
			deleted, err := client.DeleteSubject(ctx, user.Subject, how)
			harness.Must(t, err, harness.Expect(slices.Equal(deleted, []int{1}), "deleted: %v", deleted))
		}
	}
	harness.Must(t, client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, "old")[0].Err, client.SetMode(ctx, sr.ModeImport, "old")[0].Err)
	imported, err := client.CreateSchemaWithIDAndVersion(ctx, "old", sr.Schema{Schema: `"long"`}, 700, 3)
	harness.Must(t, err, harness.Expect(imported.ID == 700 && imported.Version == 3, "imported: %+v", imported))
	level := client.Compatibility(ctx, "old")[0]
	harness.Must(t, level.Err, harness.Expect(level.Level == sr.CompatFull, "level: %v", level.Level))
	harness.Must(t, client.ResetCompatibility(ctx, "old")[0].Err, client.ResetMode(ctx, "old")[0].Err)
	all, err := client.AllSchemas(ctx)
	harness.Must(t, err, harness.Expect(len(all) == 4, "all: %+v", all))
}
