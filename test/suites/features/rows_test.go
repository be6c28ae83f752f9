//go:build features

package features

import "slices"

// row is one feature. Its scripts run in a shell, in a new cluster for each size. They have these
// variables:
//
//	N      the size
//	RUN    the number of the run
//	KAFKA  the address of the Kafka listener
//	API    the URL of the HTTP API
//	FREE   an unused address
//	SINK   the URL of the server from startSink
type row struct {
	name string
	size int // of the larger input
	// cardSize marks a row that waits for flushes. It is the size with which the row runs on SD cards.
	cardSize int

	// toml is the nodes' cairn.toml. In it, $HOME stands for the scripts' directory, and
	// $RECIPIENT for the public key of the file backup.key there.
	toml     string
	registry bool // starts the schema registry
	mqtt     bool // starts the MQTT server, at the URL $MQTT
	remote   bool // starts a second cluster, whose Kafka address is $REMOTE and whose costs count too

	// setup runs once, and each before every run of the feature and of the peer.
	setup, each   string
	feature, peer string
}

var rows = slices.Concat(readRows, writeRows, backupRows, adminRows, connectorRows)

var readRows = []row{
	{name: "consume", size: 200_000, setup: stored, feature: consumeAll, peer: readAll},
	{name: "consume-json", size: 200_000, setup: stored, feature: consumeAll + ` --json`, peer: readAll + ` -J`},
	{name: "consume-csv", size: 100_000, setup: stored, feature: consumeAll + ` --csv`, peer: readAll + ` -J`},
	{name: "consume-where", size: 200_000, setup: stored, feature: consumeAll + ` --where '.temp > 80'`, peer: kcatAndJQ},
	{name: "consume-jq", size: 100_000, setup: stored, feature: consumeAll + ` --jq '{sensor, temp}'`, peer: readAll + ` | jq -c '{sensor, temp}'`},
	{name: "consume-avro", size: 50_000, registry: true, setup: oneLog + avro + encode, feature: consumeAll + ` --decode`, peer: readAll + ` -J`},
	{name: "consume-protobuf", size: 50_000, registry: true, setup: oneLog + protobuf + encode, feature: consumeAll + ` --decode`, peer: readAll + ` -J`},
	{name: "consume-jsonschema", size: 50_000, registry: true, setup: oneLog + jsonSchema + encode, feature: consumeAll + ` --decode`, peer: readAll + ` -J`},
	{name: "export", size: 200_000, setup: stored, feature: `curl -fsS $API/topics/sensors/export`, peer: readAll + ` -J`},
	{name: "export-csv", size: 100_000, setup: stored, feature: `curl -fsS "$API/topics/sensors/export?format=csv&all_fields=true"`, peer: readAll + ` -J`},
	{name: "export-jq", size: 200_000, setup: stored, feature: `curl -fsSG $API/topics/sensors/export --data-urlencode 'jq=.temp > 80'`, peer: kcatAndJQ},
	{name: "summarize", size: 200_000, setup: stored, feature: `cairn summarize sensors --field temp --by key`, peer: readAll},
	{
		name: "summarize-where", size: 200_000, setup: stored,
		feature: `cairn summarize sensors --field temp --by key --where '.temp > 80'`, peer: `cairn summarize sensors --field temp --by key`,
	},
	{name: "series", size: 200_000, setup: stored, feature: `curl -fsS "$API/topics/sensors/series?field=temp"`, peer: readAll},
	{name: "logs", size: 200_000, setup: wideLog, feature: `cairn logs sensors --since start`, peer: readAll},
	{name: "pages", size: 50_000, setup: wideLog, feature: `pages "$API/topics/sensors/records?limit=1000&order=newest"`, peer: readAll + ` -J`},
	{name: "pages-search", size: 200_000, setup: wideLog, feature: `pages "$API/topics/sensors/records?search=overheat"`, peer: readAll},
	{name: "key-history", size: 200_000, setup: jsonLines + "cairn topic create sensors --partitions 1 --config cairn.key.index=true\n" + fill, feature: `cairn get sensors press-7 --history`, peer: readAll},
	{
		name: "time-lookup", size: 200_000, setup: oneLog + fill + " -z zstd\n" + `kcat -b $KAFKA -Q -t sensors:0:$(date +%s%3N | tee now)`,
		feature: `for i in $(seq 20); do kcat -b $KAFKA -Q -t sensors:0:$(cat now); done`,
		peer:    `for i in $(seq 20); do kcat -b $KAFKA -Q -t sensors:0:-1; done`,
	},
	{
		name: "audit-verify", size: 100_000,
		setup: jsonLines + "cairn topic create sensors --partitions 1 --config cairn.audit=true\n" + fill + `
			cairn audit checkpoint sensors >checkpoints; cairn audit key >site.pub`,
		feature: `cairn audit verify sensors --key site.pub --checkpoints checkpoints`, peer: readAll + ` | sha256sum`,
	},
}

var writeRows = []row{
	{name: "produce-lines", size: 200_000, setup: oneLog, feature: `cairn produce sensors --key-separator '\t' <sensors.tsv`, peer: fill},
	{name: "produce-jsonl", size: 200_000, cardSize: 20_000, setup: oneLog, feature: produce + `sensors.jsonl`, peer: fill},
	{name: "produce-array", size: 100_000, setup: oneLog + `sed '1s/^/[/; $!s/$/,/; $s/$/]/' sensors.jsonl >sensors.json`, feature: produce + `sensors.json`, peer: fill},
	{name: "produce-csv", size: 200_000, setup: csvFile + oneLog, feature: produce + `sensors.csv`, peer: fill},
	{
		name: "produce-timed", size: 100_000,
		setup:   oneLog + `sed -i "s/}/,\"at\":\"$(date -u +%FT%TZ)\"}/" sensors.jsonl sensors.tsv`,
		feature: produce + `sensors.jsonl --time-field at`, peer: fill,
	},
	{name: "produce-export", size: 100_000, setup: stored + consumeAll + ` --json >export.jsonl`, feature: `cairn produce sensors --file export.jsonl`, peer: fill},
	{name: "produce-avro", size: 50_000, registry: true, setup: oneLog + avro, feature: encode, peer: fill},
	{name: "produce-protobuf", size: 50_000, registry: true, setup: oneLog + protobuf, feature: encode, peer: fill},
	{name: "produce-jsonschema", size: 50_000, registry: true, setup: oneLog + jsonSchema, feature: encode, peer: fill},
	{
		name: "http-batch", size: 1000, cardSize: 1000,
		setup: `seq $N | jq -s '{records: map({key: {text: "sensor-\(.)"}, value: {text: "21.5"}})}' >batch.json
			cairn topic create wide --partitions 24; cairn topic create narrow --partitions 1
			for topic in wide narrow; do ` + post + `$API/topics/$topic/records; done
			# The nodes create their commit journals after the first small flushes.
			until curl -fsS ${API%/api/v1}/metrics | grep -E '^cairn_journal_commits_total.* [1-9][0-9]'; do ` + post + `$API/topics/wide/records; done`,
		feature: post + `$API/topics/wide/records`, peer: post + `$API/topics/narrow/records`,
	},
	{
		name: "http-single", size: 1000, cardSize: 20, setup: stored,
		feature: `curl -fsS --json "$(head -1 sensors.jsonl)" "$API/topics/sensors/value?key=press-[1-$N]"`, peer: fillSingly,
	},
	{name: "mqtt-single", size: 1000, cardSize: 20, mqtt: true, setup: stored + publish, feature: publish + ` -M 1`, peer: fillSingly},
	{
		name: "mqtt-many", size: 20_000, cardSize: 2000, mqtt: true, setup: stored + publish + ` -M 100`,
		feature: publish + ` -M 100`, peer: fill + ` -X max.in.flight=1 -X batch.num.messages=100`,
	},
}

var backupRows = []row{
	{name: "backup", size: 200_000, setup: stored, feature: `cairn backup --to full$RUN.cairn --no-encryption`, peer: readAll},
	{
		name: "restore", size: 200_000, cardSize: 20_000, setup: stored + `cairn backup --to full.cairn --no-encryption`, each: `clear topic`,
		feature: `cairn restore full.cairn`, peer: "cairn topic create sensors --partitions 1\n" + fill,
	},
	{
		name: "restore-topics", size: 300, cardSize: 30, setup: makeTopics + `; cairn backup --to full.cairn --no-encryption`, each: `clear topic`,
		feature: `cairn restore full.cairn`, peer: makeTopics,
	},
	{
		name: "restore-kafka", size: 200_000, remote: true, setup: jsonLines + `KAFKA=$REMOTE; ` + fill, each: `clear topic`,
		feature: `cairn restore --from-kafka $REMOTE`, peer: `(KAFKA=$REMOTE; ` + readAll + `)` + toOutput,
	},
	{name: "backup-consume", size: 200_000, toml: backupConnector, setup: backedUp, feature: `cairn consume sensors --backup usb --identity backup.key --from start`, peer: consumeAll},
	{
		name: "backup-summarize", size: 200_000, toml: backupConnector, setup: backedUp,
		feature: `cairn summarize sensors --field temp --by key --backup usb --identity backup.key`, peer: `cairn summarize sensors --field temp --by key`,
	},
}

var adminRows = []row{
	{
		name: "apply", size: 1000, cardSize: 100, setup: secured, each: siteFile + `printf '[site]\nname = "other"' >other.toml; cairn apply other.toml; clear topic`,
		feature: `cairn apply site.toml`, peer: makeTopics + "\n" + allowAll,
	},
	{name: "topic-create", size: 1000, cardSize: 100, each: `clear topic`, feature: makeTopics, peer: `cairn topic create t1 --partitions $N`},
	{
		name: "topic-delete", size: 500, each: `clear topic; ` + makeTopics + `; cairn topic create wide --partitions $N`,
		feature: `cairn topic delete $(seq -f t%g $N) --yes`, peer: `cairn topic delete wide --yes`,
	},
	{name: "topic-describe", size: 1000, setup: makeTopics, feature: `cairn topic describe $(seq -f t%g $N)`, peer: `kcat -b $KAFKA -L`},
	{
		name: "group-reset", size: 1000, setup: `cairn topic create wide --partitions $N; cairn group reset g --topic wide --to start --yes`,
		feature: `cairn group reset g --topic wide --to end --yes; cairn group describe g`, peer: `cairn topic describe wide`,
	},
	{name: "acl-allow", size: 1000, cardSize: 1000, setup: secured, feature: allowAll, peer: `cairn acl allow user$RUN read --topic t`},
	{name: "zk-import", size: 5000, cardSize: 5000, setup: tree, feature: `RUN=new$RUN; ` + importTree, peer: exportTree},
	{name: "zk-rm", size: 5000, cardSize: 5000, each: tree, feature: `cairn zk rm -r /t$RUN`, peer: `curl -fsS -X DELETE "$API/znodes?path=/t$RUN&recursive=true"`},
	{name: "zk-set-acl", size: 5000, setup: tree, feature: `cairn zk set-acl -r /t0 world:anyone:cdrwa`, peer: importTree},
	{name: "zk-ls", size: 5000, setup: tree, feature: `cairn zk ls -r /t0`, peer: exportTree},
	{name: "zk-search", size: 5000, setup: tree, feature: `pages "$API/znodes/search?path=/t0&text=absent"`, peer: exportTree},
	{name: "start", size: 50, feature: `for i in $(seq $N); do cairn version; done`, peer: `for i in $(seq $N); do kcat -V; done`},
}

// A connector's row includes a kcat that waits for the output, and so does its peer.
var connectorRows = []row{
	{
		name: "file-source", size: 100_000, toml: fileConnector, setup: oneLog + `cairn topic create logs --if-not-exists`, each: `end logs >offset`,
		feature: `cat sensors.jsonl >>app.log; await logs $N -o $(<offset)`,
		peer:    `kcat -b $KAFKA -P -t logs -l sensors.jsonl; await logs $N -o $(<offset)`,
	},
	{
		name: "syslog-source", size: 100_000, each: `end logs >offset`,
		setup: jsonLines + `sed "s/^/<14>1 $(date -u +%FT%TZ) press app - - - /" sensors.jsonl >syslog.txt
			cairn topic create logs --partitions 1; cairn connect create syslog --type syslog listen=$FREE topic=logs protocols=tcp
			until : >/dev/tcp/${FREE/://}; do sleep 0.05; done`,
		feature: `cat syslog.txt >/dev/tcp/${FREE/://}; await logs $N -o $(<offset)`,
		peer:    `kcat -b $KAFKA -P -t logs -l syslog.txt; await logs $N -o $(<offset)`,
	},
	{
		name: "http-sink", size: 100_000, cardSize: 10_000, setup: stored, each: `clear connector`,
		feature: `cairn connect create c$RUN --type http-sink topics=sensors url=$SINK format=lines; curl -fsS "$SINK?lines=$N"`,
		peer:    readAll + ` | curl -fsS --data-binary @- $SINK; curl -fsS "$SINK?lines=$N"`,
	},
	{
		name: "mqtt-sink", size: 20_000, mqtt: true, setup: stored, each: `clear connector; ` + subscribe + ` -E`,
		feature: `cairn connect create c$RUN --type mqtt-sink topics=sensors; ` + subscribe + ` -C $N`,
		peer:    publish + ` -M 100; ` + subscribe + ` -C $N`,
	},
	{
		name: "uplink", size: 200_000, remote: true, setup: stored, each: `clear connector; CAIRN_DATA= cairn topic create out$RUN -b $REMOTE`,
		feature: `cairn connect create c$RUN --type uplink bootstrap.servers=$REMOTE topics=sensors site=out$RUN 'topic.template={site}'
			KAFKA=$REMOTE await out$RUN $N`,
		peer: readAll + ` | kcat -b $REMOTE -P -t out$RUN -z zstd; KAFKA=$REMOTE await out$RUN $N`,
	},
	{
		name: "transform-filter", size: 100_000, setup: stored + `jq -c 'select(.temp > 80)' sensors.jsonl | wc -l >matches`, each: newOutput,
		feature: transform + `--jq 'select(.temp > 80)'; await out$RUN $(<matches)`, peer: kcatAndJQ + toOutput + `; await out$RUN $(<matches)`,
	},
	{
		name: "transform-object", size: 100_000, setup: stored, each: newOutput,
		feature: transform + `--jq '{sensor, temp}'; await out$RUN $N`, peer: readAll + ` | jq -c '{sensor, temp}'` + toOutput + `; await out$RUN $N`,
	},
	{
		// The last record closes one further window.
		name: "transform-window", size: 100_000, setup: stored + windowSteps, each: newOutput,
		feature: transform + `--steps steps.toml; await out$RUN $((500 * (N / 10000 - 1) + 1))`, peer: `cairn summarize sensors --field temp --field rpm --by key`,
	},
}
