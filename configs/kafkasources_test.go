package configs

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestKafkaSources(t *testing.T) {
	const on, all = "CAIRN_KAFKA_VARIABLES=true ", "listeners:PLAINTEXT://:9092"
	for _, c := range []struct{ file, table, variables, want, ignored string }{
		{variables: "KAFKA_NUM_PARTITIONS=2 KAFKA_HOME=/k KAFKA_PORT=tcp://a:1", ignored: "KAFKA_NUM_PARTITIONS"},
		{variables: on + "KAFKA_HEAP_OPTS=x KAFKA_PORT=tcp://a:1 KAFKA_0_SERVICE_HOST=a KAFKA_LOG_DIRS=", ignored: "KAFKA_HEAP_OPTS"},
		{variables: on + "KAFKA_NUM_PARTITIONS=2 KAFKA_CFG_NUM_PARTITIONS=3", want: "num.partitions:3"},
		{variables: on + "KAFKA_LISTENER_NAME_A__B_C___D=1 KAFKA_CLIENT_USERS=u", want: "client.users:u listener.name.a_b.c-d:1"},
		{variables: on + "KAFKA_ADVERTISED_LISTENERS=A://a:1,B://[::1]:2", want: "advertised.listeners:A://a:1,B://[::1]:2 listeners:A://:1,B://:2"},
		{file: "\ufeffnum.partitions = 2 \r\nplugin.x=1", want: all + " num.partitions:2", ignored: `"plugin.x"`},
		{file: "num.partitions=2", table: "num.partitions=3", variables: "CAIRN_KAFKA_LISTEN=:1", want: "num.partitions:3"},
		{file: "num.partitions=2", table: "num.partitions=3", variables: on + "KAFKA_NUM_PARTITIONS=4", want: all + " num.partitions:4"},
	} {
		cfg, name := Defaults(), t.TempDir()+"/server.properties"
		if c.file != "" {
			cfg.ServerProperties = name
		}
		err := errors.Join(os.WriteFile(name, []byte(c.file), 0o600), cfg.read("[kafka]\n"+c.table), cfg.ReadEnvironment(strings.Fields(c.variables)), cfg.Finish())
		got, _ := cfg.KafkaSettings()
		ignored := ""
		for _, u := range cfg.Ignored {
			ignored += u.Name
		}
		if err != nil || fmt.Sprint(got) != "map["+c.want+"]" || ignored != c.ignored {
			t.Errorf("%+v: got %v, ignoring %q: %v", c, got, ignored, err)
		}
	}
}
