// Package devices tests a site whose devices use the built-in MQTT server: the tutorial, `cairn
// mqtt`, recording through power cuts, and ten times the usual numbers of clients and topics. It
// needs root.
//
//	test/check/suite devices [-devices.percent 10]
//
// Its benchmarks compare the server with Mosquitto and NATS. test/bench/run-mqtt runs them.
package devices
