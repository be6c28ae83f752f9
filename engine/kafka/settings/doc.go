// Package settings is the registry of Kafka's topic, broker and group settings: their names, types,
// defaults, validators and synonyms, and the effect of each in cairn. The broker uses it to
// validate configuration changes and to serve DescribeConfigs. Other packages read the typed views
// Topic and Broker.
//
// A setting takes its value from the first of these sources that has one:
//
//  1. the topic's overrides;
//  2. the dynamic settings of this broker;
//  3. the cluster-wide dynamic settings;
//  4. the static settings that the node was started with;
//  5. the default.
//
// Names, units, error messages and precedence follow Kafka 4 (TopicConfig, LogConfig,
// DynamicBrokerConfig, ConfigHelper), because Kafka's own tools print them. A setting that has no
// effect in cairn is accepted and documented as such. A durability setting is rejected if cairn
// would not honour it.
//
// The package is pure: it has no I/O, goroutines or clock. It must not depend on topics or brokers,
// only on their settings.
package settings
