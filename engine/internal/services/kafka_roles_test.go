package services_test

// kafkaRows are the rows of TestEachRoleOnEachRoute for the Kafka routes.
var kafkaRows = []row{}
