package main

import (
	"reflect"
	"testing"

	"github.com/go-zookeeper/zk"

	zkcmd "cairn/cmd/cairn/command/zk"
)

func TestParseZKACL(t *testing.T) {
	got, err := zkcmd.ParseZKACL("x509:CN=anna,O=plant:rw, ip:::1:r,auth::cdrwa")
	want := []zk.ACL{{Scheme: "x509", ID: "CN=anna,O=plant", Perms: zk.PermRead | zk.PermWrite}, {Scheme: "ip", ID: "::1", Perms: zk.PermRead}, {Scheme: "auth", Perms: zk.PermAll}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for _, text := range []string{"", "world:anyone", "world:anyone:", "sasl:anna:rx,world:anyone:r", "sasl:anna,world:anyone:r"} {
		if got, err := zkcmd.ParseZKACL(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}
