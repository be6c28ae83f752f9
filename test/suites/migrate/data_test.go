//go:build migrate

package migrate

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

const user = "anna~b@shop"

var topics = []string{"_schemas", "codecs", "empty", "large", "payments", "state"}

func (k *kafka) produce(client *kgo.Client, topic, key, value string) {
	r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte(key)}}}
	harness.Must(k.t, client.ProduceSync(harness.Context(k.t), r).FirstErr())
}

// fill creates the topics. payments has the committed offsets 0 to 9 and 22 to 31.
func (k *kafka) fill(replicas int16) {
	t := k.t
	settings := map[string]map[string]*string{
		"state":    {"cleanup.policy": new("compact"), "segment.ms": new("50"), "min.cleanable.dirty.ratio": new("0.01")},
		"_schemas": {"cleanup.policy": new("compact")},
		"large":    {"message.timestamp.type": new("LogAppendTime")},
	}
	for _, name := range topics {
		_, err := k.admin.CreateTopic(harness.Context(t), max(map[string]int32{"codecs": 3}[name], 1), replicas, settings[name], name)
		harness.Must(t, err)
	}
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		client := connect(t, k.open, kgo.ProducerBatchCompression(codec))
		for i := range 12 {
			k.produce(client, "codecs", fmt.Sprint(i), strings.Repeat("v", 300))
		}
	}
	var large strings.Builder
	for large.Len() < 2<<20 {
		large.WriteString(rand.Text())
	}
	k.produce(k.client, "large", "k", large.String())
	k.produce(k.client, "_schemas", `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, `{"subject":"s","version":1,"id":42,"schema":"\"double\"","deleted":false}`)
	till := connect(t, k.open, kgo.TransactionalID("till"))
	for _, value := range []string{"paid", "cancelled", "last"} {
		harness.Must(t, till.BeginTransaction())
		for range 10 {
			k.produce(till, "payments", "k", value)
		}
		harness.Must(t, till.EndTransaction(harness.Context(t), value != "cancelled"))
	}
	k.produce(k.client, "state", "old", "replaced")
	k.produce(k.client, "state", "old", "kept")
	harness.Until(t, "a compaction", func() bool {
		k.produce(k.client, "state", rand.Text(), "new")
		records, err := harness.Records(harness.Context(t), k.client, "state")
		return err == nil && records[0].Offset == 1
	})
	var at kadm.Offsets
	at.AddOffset("codecs", 0, 3, -1)
	_, err := k.admin.DeleteRecords(harness.Context(t), at)
	at.AddOffset("payments", 0, 7, -1)
	harness.Must(t, err, k.admin.CommitAllOffsets(harness.Context(t), "books", at))
}

func (k *kafka) grant() {
	t, ctx := k.t, harness.Context(k.t)
	for _, name := range []string{"root", user} {
		done, err := k.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: harness.Password}})
		harness.Must(t, err, done.Error())
	}
	for _, b := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:" + user).Topics("*").Groups("books").ResourcePatternType(kadm.ACLPatternLiteral),
		kadm.NewACLs().Deny("User:" + user).Topics("sta").ResourcePatternType(kadm.ACLPatternPrefixed),
	} {
		_, err := k.admin.CreateACLs(ctx, b.Operations(kadm.OpRead))
		harness.Must(t, err)
	}
	_, err := k.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{
		{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new(user)}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}}},
		{Entity: kadm.ClientQuotaEntity{{Type: "ip"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "connection_creation_rate", Value: 1e4}}},
	})
	harness.Must(t, err)
}
