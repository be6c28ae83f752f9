// Package kafkaops has the Kafka requests that several command groups use: settings, positions in
// partitions, and the waits for topics and coordinators.
package kafkaops
