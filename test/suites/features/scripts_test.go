//go:build features

package features

// functions precedes every script.
const functions = `
# sensors FORMAT prints $N readings: a sensor, a temperature, a speed and a sequence number.
sensors() { seq $N | awk -v format="$1\n" '{ printf format, $1 % 500, 20 + $1 * 7919 % 700 / 10, 1400 + $1 % 90, $1 }'; }
# await TOPIC COUNT [FLAG…] reads that many committed records, and waits for them if necessary.
await() { kcat -b $KAFKA -C -t $1 -c $2 -q -f '' -X fetch.wait.max.ms=100 "${@:3}"; }
# end TOPIC prints the end offset of the first partition.
end() { kcat -b $KAFKA -Q -t $1:0:-1 | awk '{ print $NF }'; }
# pages URL reads all pages of a route.
pages() {
	local next=
	while curl -fsS "$1${next:+&after=$next}" -o page.json; do
		next=$(grep -o '"next":"[^"]*' page.json) || return 0
		next=${next##*\"}
	done
	return 1
}
# clear KIND deletes all topics, connectors or transforms, except those of the MQTT server.
clear() {
	local names
	names=$(cairn $1 list --json | jq -r '.name // .topic | select(. != "mqtt")')
	[ -z "$names" ] || cairn $1 delete $names --yes
}
`

// Scripts that write input files.
const (
	// jsonLines has records of about 120 bytes. sensors.tsv adds keys, for kcat.
	jsonLines = `sensors '{"sensor":"press-%d","site":"linz","temp":%.1f,"rpm":%d,"state":"running","ok":true,"seq":%d}' >sensors.jsonl
		cut -d '"' -f 4 sensors.jsonl | paste - sensors.jsonl >sensors.tsv
		`
	csvFile = `{ echo sensor,site,temp,rpm,state,ok,seq; sensors '"press-%d","linz",%.1f,%d,"running",true,%d'; } >sensors.csv
		`
	siteFile = `seq $N | awk '{ printf "[topic.t%d]\npartitions = 1\n[[acl]]\nprincipal = \"u%d\"\ntopic = \"t%d\"\noperations = [\"read\"]\n", $1, '$RUN', $1 }' >site.toml
		`
	windowSteps = `printf '%s\n' '[[step]]' 'type = "window"' 'fields = ["temp", "rpm"]' 'time = "seq"' 'time_unit = "s"' 'size = "10000s"' 'grace = "0s"' >steps.toml
		`
)

// Scripts that prepare a cluster.
const (
	oneLog    = jsonLines + "cairn topic create sensors --partitions 1\n"
	stored    = oneLog + fill + "\n"
	wideLog   = jsonLines + "cairn topic create sensors --partitions 60\n" + fill + "\n"
	secured   = "echo a-long-password | cairn user create admin --role admin; cairn security enable --transition --yes\n"
	newOutput = `clear transform; cairn topic create out$RUN --partitions 1`
	tree      = `{ echo '{"path":"/"}'; seq -f '{"path":"/n%g"}' $N; } >tree.jsonl; ` + importTree

	avro = `echo '{"type":"record","name":"Reading","fields":[{"name":"sensor","type":"string"},{"name":"site","type":"string"},
		{"name":"temp","type":"double"},{"name":"rpm","type":"int"},{"name":"state","type":["null","string"]},
		{"name":"ok","type":"boolean"},{"name":"seq","type":"long"}]}' >reading.avsc
		cairn schema create reading reading.avsc
		`
	protobuf = `echo 'syntax = "proto3"; message Reading { string sensor = 1; string site = 2; double temp = 3; int32 rpm = 4;
		string state = 5; bool ok = 6; int64 seq = 7; }' >reading.proto
		cairn schema create reading reading.proto
		`
	jsonSchema = `echo '{"type":"object","required":["sensor","temp"],"properties":{"sensor":{"type":"string"},"site":{"type":"string"},
		"temp":{"type":"number"},"rpm":{"type":"integer","minimum":0},"state":{"enum":["running","stopped"]},
		"ok":{"type":"boolean"},"seq":{"type":"integer"}}}' >reading.json
		cairn schema create reading reading.json
		`

	// backupConnector is part of cairn.toml, and backedUp waits for its first run with all records.
	backupConnector = `[connector.usb]
		type = "backup"
		directory = "$HOME/usb"
		recipients = "$RECIPIENT"
		interval = "1s"`
	backedUp = stored + `mkdir usb; cairn backup init usb; cairn connect restart usb
		until cairn consume sensors --backup usb --identity backup.key --from start >all.jsonl && cmp -s all.jsonl sensors.jsonl; do sleep 0.2; done
		cairn connect pause usb
		`
	fileConnector = `[connector.app]
		type = "file"
		topic = "logs"
		paths = ["$HOME/app.log"]
		"poll.ms" = 50`
)

// Scripts that are timed in several rows.
const (
	fill = `kcat -b $KAFKA -P -t sensors -K '	' -l sensors.tsv`
	// fillSingly waits for the acknowledgement of each record before it sends the next.
	fillSingly = fill + ` -X linger.ms=0 -X max.in.flight=1 -X batch.num.messages=1`
	readAll    = `kcat -b $KAFKA -C -t sensors -e -q -X fetch.wait.max.ms=10`
	kcatAndJQ  = readAll + ` | jq -c 'select(.temp > 80)'`
	consumeAll = `cairn consume sensors --from start --to-end`
	produce    = `cairn produce sensors --key-field sensor --file `
	encode     = produce + `sensors.jsonl --schema reading`
	post       = `curl -fsS --json @batch.json `
	importTree = `curl -fsS -H 'Content-Type: application/x-ndjson' --data-binary @tree.jsonl "$API/znodes/import?path=/t$RUN"`
	exportTree = `curl -fsS "$API/znodes/export?path=/t0"`
	makeTopics = `cairn topic create $(seq -f t%g $N) --partitions 1`
	allowAll   = `cairn acl allow user$RUN read $(seq -f '--topic=t%g' $N)`
	publish    = `mosquitto_pub -L $MQTT/sensors/1 -q 1 -l <sensors.jsonl`
	subscribe  = `mosquitto_sub -L "$MQTT/sensors/#" -q 1 -c -i reader$RUN`
	transform  = `cairn transform create t$RUN --from sensors --to out$RUN `
	toOutput   = ` | kcat -b $KAFKA -P -t out$RUN`
)
