package settings

import (
	"crypto/tls"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Kafka's own server.properties (config/server.properties of 4.0) starts a node, and nothing in it
// is grave.
func TestKafkasOwnFileIsTaken(t *testing.T) {
	file := map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "controller.quorum.bootstrap.servers": "localhost:9093",
		"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093", "inter.broker.listener.name": "PLAINTEXT",
		"advertised.listeners":      "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
		"controller.listener.names": "CONTROLLER", "num.network.threads": "3", "num.io.threads": "8",
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"log.retention.hours":            "168", "log.retention.check.interval.ms": "300000",
	}
	if err := CheckStatic(file); err != nil {
		t.Error(err)
	}
	got, err := ListenersOf(file)
	if want := (Listener{"PLAINTEXT", "PLAINTEXT", ":9092", "localhost", 9092}); err != nil || len(got) != 1 || got[0] != want {
		t.Errorf("%+v %v, want %+v", got, err, want)
	}
	for _, u := range IgnoredOf(file) {
		if u.Fatal || strings.Contains(u.Name, "threads") {
			t.Errorf("%+v", u)
		}
	}
}

func TestListeners(t *testing.T) {
	for text, want := range map[string]string{ // listeners, advertised.listeners, the map
		"||":                                    "",
		"PLAINTEXT://192.0.2.7:19092||":         "PLAINTEXT/PLAINTEXT 192.0.2.7:19092",
		"client://[::1]:9092||client:plaintext": "CLIENT/PLAINTEXT [::1]:9092",
		"PLAINTEXT://:9092|PLAINTEXT://n1.lan:19092|": "PLAINTEXT/PLAINTEXT :9092 n1.lan:19092",
		"|PLAINTEXT://[2001:db8::1]:9092|":            "PLAINTEXT/PLAINTEXT  2001:db8::1:9092",
		"|PLAINTEXT://a:9092\r\n|":                    "PLAINTEXT/PLAINTEXT  a:9092",
		"PLAINTEXT://:9092|PLAINTEXT://0.0.0.0:9092|": "!advertised.listeners: clients cannot connect to 0.0.0.0",
		"SASL_SSL://:9092||":                          "SASL_SSL/SASL_SSL :9092",
		"in://127.0.0.1:9092,out://:9093|out://n1:19093|in:PLAINTEXT,out:SASL_PLAINTEXT": "IN/PLAINTEXT 127.0.0.1:9092, OUT/SASL_PLAINTEXT :9093 n1:19093",
		"A://:1,B://:2||A:SSL,B:SSL":                  "A/SSL :1, B/SSL :2",
		"client://:9092||":                            "!listeners: has the unknown security protocol CLIENT",
		"SSL://:1,ssl://:2||":                         "!listeners: two listeners with the name SSL",
		":9092||":                                     "!listeners: expected a comma-separated list of listeners such as PLAINTEXT://",
		"PLAINTEXT://:99999||":                        "!listeners: not in 0..65535",
		"PLAINTEXT://a b:9092||":                      "!listeners: expected a comma-separated list of listeners",
		"PLAINTEXT://:9092|SASL_PLAINTEXT://n1:9092|": "!advertised.listeners: listeners has no entry named SASL_PLAINTEXT",
	} {
		f := strings.Split(text, "|")
		got, err := ListenersOf(map[string]string{"listeners": f[0], "advertised.listeners": f[1], "listener.security.protocol.map": f[2]})
		if refused, ok := strings.CutPrefix(want, "!"); ok {
			setting, reason, _ := strings.Cut(refused, ": ")
			if err == nil || !strings.Contains(err.Error(), "configuration "+setting+":") || !strings.Contains(err.Error(), reason) {
				t.Errorf("%q: %+v %v, want %s", text, got, err, refused)
			}
			continue
		}
		var shown []string
		for _, l := range got {
			one := l.Name + "/" + l.Protocol + " " + l.Listen
			if l.AdvertisedHost != "" {
				one += " " + l.AdvertisedHost + ":" + itoa(int(l.AdvertisedPort))
			}
			shown = append(shown, one)
		}
		if err != nil || strings.Join(shown, ", ") != want {
			t.Errorf("%q: %q %v, want %q", text, shown, err, want)
		}
	}
}

// What a listener does about TLS follows from the settings, and from those that are for it alone.
func TestTLSOfListeners(t *testing.T) {
	all := map[string]string{
		"listeners": "SSL://:1,SASL_SSL://:2,OUT://:3", "listener.security.protocol.map": "OUT:SSL", "ssl.client.auth": "required",
		"ssl.enabled.protocols": "TLSv1.3, tlsv1.2", "ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
		"listener.name.out.ssl.client.auth": "requested", "listener.name.out.ssl.enabled.protocols": "TLSv1.3",
	}
	if err := CheckStatic(all); err != nil {
		t.Error(err)
	}
	list, err := ListenersOf(all)
	if err != nil || len(list) != 3 {
		t.Fatal(list, err)
	}
	for i, want := range []TLS{
		{Versions: [2]uint16{tls.VersionTLS12, tls.VersionTLS13}, Clients: tls.RequireAnyClientCert}, {Versions: [2]uint16{tls.VersionTLS12, tls.VersionTLS13}},
		{Versions: [2]uint16{tls.VersionTLS13, tls.VersionTLS13}, Clients: tls.RequestClientCert},
	} {
		got, err := list[i].TLSOf(all)
		if want.Suites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v %v, want %+v", list[i].Name, got, err, want)
		}
	}
	for name, value := range map[string]string{
		"listener.name.in.ssl.client.auth": "required", "listener.name.out.log.dirs": "/x", "listener.name.out": "x", "listener.name.out.ssl.client.auth": "perhaps",
	} {
		with := maps.Clone(all)
		if with[name] = value; CheckStatic(with) == nil {
			t.Errorf("%s=%s is taken", name, value)
		}
	}
	for name, value := range map[string]string{"ssl.enabled.protocols": "SSLv3", "ssl.cipher.suites": "TLS_NULL_WITH_NULL_NULL"} {
		with := maps.Clone(all)
		if with[name] = value; err == nil {
			if _, err := list[0].TLSOf(with); err == nil {
				t.Errorf("%s=%s is taken", name, value)
			}
		}
	}
}

// What cairn does not do is named, unless nothing was asked for. What would leave a node open is
// grave.
func TestIgnoredSettings(t *testing.T) {
	for name, value := range map[string]string{
		"principal.builder.class": "x.Y", "ssl.keystore.location": "/k", "ssl.client.auth": "required",
		"sasl.enabled.mechanisms": "SCRAM-SHA-512", "security.inter.broker.protocol": "SSL", "delegation.token.secret.key": "x",
		"connections.max.reauth.ms": "1000",
	} {
		if got := IgnoredOf(map[string]string{name: value}); len(got) != 1 || got[0].Name != name || !got[0].Fatal {
			t.Errorf("%s=%s: %+v", name, value, got)
		}
	}
	if got := IgnoredOf(map[string]string{
		"listeners": "SASL_SSL://:9092", "ssl.keystore.location": "/k", "sasl.enabled.mechanisms": "SCRAM-SHA-512", "connections.max.reauth.ms": "1000",
	}); len(got) != 0 {
		t.Errorf("with a listener that asks for a login: %+v", got)
	}
	got := IgnoredOf(map[string]string{
		"num.io.threads": "9", "file.delete.delay.ms": "1", "log.segment.delete.delay.ms": "1", "num.network.threads": "3", "ssl.client.auth": "none",
		"log.retention.hours": "1", "sasl.jaas.config": "",
	})
	if !slices.EqualFunc(got, []string{"log.segment.delete.delay.ms", "num.io.threads"}, func(u IgnoredSetting, name string) bool {
		return u.Name == name && !u.Fatal && (u.Why == "") == (name == "num.io.threads")
	}) {
		t.Errorf("%+v", got)
	}
}

// Every broker setting that is the default of a topic's reaches topics, in the topic's unit. Those
// that nobody heeds reach none.
func TestDefaultsReachTopics(t *testing.T) {
	values := map[Type][]string{Boolean: {"true", "false"}, Int: {"1234567", "7"}, Long: {"1234567", "7"}, Double: {"0.25"}, List: {"compact"}, String: {"LogAppendTime", "gzip"}}
	for _, name := range topicNames {
		d := topicDefinitions[name]
		for _, synonym := range d.Synonyms {
			b, reached := brokerDefinitions[synonym], false
			for _, value := range values[b.Type] {
				if _, err := b.accept(value); err != nil {
					continue
				}
				as, factor := value, unitFactor(synonym)
				if factor != 1 {
					as = strconv.FormatInt(7*factor, 10)
					value = "7"
				}
				set := NewBroker(NewStatic(nil, map[string]string{synonym: value}), nil, nil).Topic(nil)
				topic := NewBroker(NewStatic(nil, nil), nil, nil).Topic(map[string]string{name: as})
				if b.Effect != NoEffect && !reflect.DeepEqual(set, topic) {
					t.Errorf("%s=%s makes of a topic %+v, and %s=%s %+v", synonym, value, set, name, as, topic)
				}
				reached = reached || !reflect.DeepEqual(set, NewBroker(NewStatic(nil, nil), nil, nil).Topic(nil))
			}
			if reached != (b.Effect != NoEffect) {
				t.Errorf("%s is marked as %d, and changes topics: %v", synonym, b.Effect, reached)
			}
		}
	}
}

// Consumer groups work though the cluster asks for more replicas than there are yet.
func TestGroupsWorkBeforeAllBrokersAreThere(t *testing.T) {
	b := NewBroker(NewStatic(nil, nil), map[string]string{"min.insync.replicas": "2"}, nil)
	for brokers, want := range map[int]string{1: Auto, 2: "", 3: ""} {
		if _, _, _, overrides := b.InternalTopic("offsets.topic", brokers); overrides["min.insync.replicas"] != want {
			t.Errorf("%d brokers: min.insync.replicas=%q, want %q", brokers, overrides["min.insync.replicas"], want)
		}
	}
}

func TestTheRolesOfACombinedNodeAreNotIgnored(t *testing.T) {
	r, err := Startup{Listen: ":9092", Strict: true, Settings: map[string]string{
		"process.roles": "broker,controller", "controller.listener.names": "CONTROLLER", "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
	}}.Resolve()
	if err != nil || len(r.Ignored) > 0 {
		t.Errorf("got %+v, %v", r.Ignored, err)
	}
}
