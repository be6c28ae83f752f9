package vault

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"testing"

	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/tang"
)

// Package vault of 5dc0186c wrote both files: the start of node 1's partition, as format leaves it,
// and the keyring of node 2, a plain machine. The two nodes have enrolled with each other.
func TestReleasedPartitionUnlocks(t *testing.T) {
	partition, keyring := readCard("testdata/5dc0186c-partition.gz"), readCard("testdata/5dc0186c-keyring.gz")
	if state, _, err := Probe(partition); state != Encrypted {
		t.Fatalf("the partition has the state %v: %v", state, err)
	}
	if recovered(partition, must(settings.ParseRecoveryKey("hgy7-wb28-qgdt-0yqq-51n2-qxhk-7dak-g00h-bxk4"))) == nil {
		t.Error("the recovery key does not unlock the partition")
	}
	v := must(Open(partition))
	slot, key := v.Record().Slots[2], must(OpenKeyring(keyring)).Record().Keys[1]
	r := must(tang.NewRecovery(slot.Public, slot.JWE))
	if err := v.Unlock(must(r.Finish(must(key.Respond(r.Request))))); err != nil {
		t.Errorf("the peer does not unlock the partition: %v", err)
	}
}

func readCard(name string) *card {
	content := must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(name)))))))
	c := newCard()
	must(c.WriteAt(content, 0))
	return c
}
