// Package mqtt tests the MQTT server with real processes. It needs root, Java, Node.js and Python:
//
//	test/check/suite mqtt
//
// TestMoveFromMosquitto compares what clients see before and after an import.
// Real clients use each transport, login and ACL. TestKills checks delivery and order through
// -mqtt.kills kills on three nodes. The floating address moves on a bridge that exists only in the
// suite's own network namespaces.
package mqtt
