# Sourced after lib.sh: client libraries that more than one suite uses.

# kafkajs has node find kafkajs.
kafkajs() {
	need npm npm
	cached kafkajs-2.2.4 fetch_kafkajs
	export NODE_PATH=$cache/kafkajs-2.2.4/node_modules KAFKAJS_NO_PARTITIONER_WARNING=1
}
fetch_kafkajs() { npm install --silent --no-audit --no-fund --prefix "$1" kafkajs@2.2.4; }

# kafka_python has python3 find kafka-python.
kafka_python() {
	need pip3 python3-pip
	cached kafka-python-3.0.13 fetch_kafka_python
	export PYTHONPATH=$cache/kafka-python-3.0.13
}
fetch_kafka_python() { pip3 install --quiet --root-user-action=ignore --no-deps --target "$1" kafka-python==3.0.13; }

# franz_copy puts franz-go, at the version of go.mod, into $work/franz-go, where its tests can write.
franz_copy() {
	cp -r "$(cd "$root" && go list -m -f '{{.Dir}}' github.com/twmb/franz-go)" "$work/franz-go"
	chmod -R u+w "$work/franz-go"
}
