# Sourced after lib.sh and reference.sh: a genuine Kafka whose clients log in.

# as USER writes what a Java client needs to log in by PLAIN, with the password of all users here.
as() {
	cat >"$work/$1" <<-P
		security.protocol=SASL_PLAINTEXT
		sasl.mechanism=PLAIN
		sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="$1" password="correct horse";
	P
}

# start_judge [SETTING=VALUE…] starts it. It knows admin, who may do everything, and anna. It sets judge to its address.
start_judge() {
	local controller dir=$work/judge module=org.apache.kafka.common.security.plain.PlainLoginModule
	judge=127.0.0.1:$(free_port)
	controller=127.0.0.1:$(free_port)
	mkdir -p "$dir"
	cat >"$dir/server.properties" <<-P
		process.roles=broker,controller
		node.id=1
		controller.quorum.voters=1@$controller
		listeners=SASL_PLAINTEXT://$judge,CONTROLLER://$controller
		listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
		controller.listener.names=CONTROLLER
		inter.broker.listener.name=SASL_PLAINTEXT
		sasl.enabled.mechanisms=PLAIN
		sasl.mechanism.controller.protocol=PLAIN
		sasl.mechanism.inter.broker.protocol=PLAIN
		listener.name.controller.plain.sasl.jaas.config=$module required username="admin" password="correct horse" user_admin="correct horse";
		listener.name.sasl_plaintext.plain.sasl.jaas.config=$module required username="admin" password="correct horse" user_admin="correct horse" user_anna="correct horse";
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
		super.users=User:admin
		log.dirs=$dir/data
		offsets.topic.replication.factor=1
		offsets.topic.num.partitions=4
		transaction.state.log.replication.factor=1
		transaction.state.log.min.isr=1
		transaction.state.log.num.partitions=4
		group.initial.rebalance.delay.ms=0
		group.min.session.timeout.ms=1
	P
	[ $# -eq 0 ] || printf '%s\n' "$@" >>"$dir/server.properties" # of two lines with one name the last counts
	as admin
	kafka_tool kafka.tools.StorageTool format -t "$(kafka_tool kafka.tools.StorageTool random-uuid)" -c "$dir/server.properties" >"$dir/format.log" 2>&1
	java -Xmx512m -XX:+UseSerialGC -Dlog4j2.level=ERROR -Dlog4j2.StatusLogger.level=OFF -cp "$kafka_classpath" kafka.Kafka "$dir/server.properties" >"$dir/broker.log" 2>&1 &
	started+=("$!")
	until_true 90 kafka_tool org.apache.kafka.tools.TopicCommand --bootstrap-server "$judge" --command-config "$work/admin" --list
}
