package backup

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/properties"
	"cairn/engine/servicekit/kafkaimport"
	"cairn/platform/plaintext"
)

// importFlags lists the flags of an import from Kafka.
var importFlags = []string{
	"from-kafka", "kafka-config", "kafka-zookeeper", "kafka-zookeeper-auth", "kafka-metadata", "exclude-topic", "dry-run", "follow", "finish", "allow-unprotected",
}

func addImportFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("from-kafka", "", "import the running Kafka cluster at these addresses (host:port, separated by commas)")
	f.String("kafka-config", "", "with --from-kafka: a Kafka client's properties file, with the login and TLS settings of a super user")
	f.String("kafka-zookeeper", "", "with --from-kafka: the brokers' zookeeper.connect, to import SCRAM passwords and other applications' znodes too")
	f.String("kafka-zookeeper-auth", "", "with --kafka-zookeeper: user:password for ZooKeeper's digest authentication")
	f.String("kafka-metadata", "", "with --from-kafka: a copy of a KRaft controller's metadata directory, to import SCRAM passwords too")
	f.Var(new(commaList), "exclude-topic", "with --from-kafka: omit the topics that match these patterns, such as 'test-*,scratch'")
	f.Bool("dry-run", false, "with --from-kafka: list what would be imported and what cannot be, check that it fits, and change nothing")
	f.Bool("follow", false, "with --from-kafka: keep copying while Kafka's clients run, and show the lag")
	f.Bool("finish", false, "with --from-kafka: after --follow, once Kafka's clients have stopped, copy the remaining records and start serving clients")
	f.Bool("allow-unprotected", false, "with --from-kafka: import even if Kafka requires logins or enforces ACLs, and this cluster does not")
}

// commaList is a string flag that joins repeated values with commas.
type commaList string

func (l *commaList) String() string { return string(*l) }
func (l *commaList) Type() string   { return "string" }

// Set implements pflag.Value.
func (l *commaList) Set(value string) error {
	if *l != "" {
		*l += ","
	}
	*l += commaList(value)
	return nil
}

// patternsOf returns the items of a commaList, which may be empty.
func patternsOf(c *cobra.Command, name string) (patterns []string) {
	if flag := c.Flags().Lookup(name); flag.Changed {
		for pattern := range strings.SplitSeq(flag.Value.String(), ",") {
			patterns = append(patterns, strings.TrimSpace(pattern))
		}
	}
	return patterns
}

func isSet(c *cobra.Command, name string) bool {
	value, _ := c.Flags().GetBool(name) // the flag exists
	return value
}

func kafkaSourceOf(c *cobra.Command, args []string) (s kafkaimport.Config, _ error) {
	get := func(name string) string { return c.Flags().Lookup(name).Value.String() }
	s = kafkaimport.Config{
		Bootstrap: get("from-kafka"), ZooKeeper: get("kafka-zookeeper"), ZooKeeperAuth: get("kafka-zookeeper-auth"), Metadata: get("kafka-metadata"),
		Topics: kafkaimport.Selection{Include: patternsOf(c, "topic"), Exclude: patternsOf(c, "exclude-topic")}, AllowUnprotected: isSet(c, "allow-unprotected"),
	}
	others := append([]string{"from", "from-zookeeper", "zookeeper-logs", "cancel", "memory", "as"}, fullRestoreFlags...)
	other := cli.FirstSet(c, slices.DeleteFunc(others, func(name string) bool { return name == "topic" })...)
	switch invalid := s.Topics.Validate(); {
	case s.Bootstrap == "":
		return s, cli.Usage("--%s requires --from-kafka HOST:PORT", cli.FirstSet(c, importFlags...))
	case other != "":
		return s, cli.Usage("--from-kafka cannot be combined with --%s", other)
	case len(args) > 0:
		return s, cli.Usage("specify either a backup file or --from-kafka")
	case isSet(c, "follow") && isSet(c, "finish"):
		return s, cli.Usage("specify either --follow or --finish")
	case s.Metadata != "" && s.ZooKeeper != "":
		return s, cli.Usage("specify either --kafka-zookeeper or --kafka-metadata")
	case invalid != nil:
		return s, cli.Usage("%v", invalid)
	case get("kafka-config") == "":
		return s, nil
	}
	text, err := plaintext.ReadFile(get("kafka-config"))
	if err == nil {
		s.Properties, err = properties.Parse(text)
	}
	if err != nil {
		return s, cli.Usage("--kafka-config: %v", err)
	}
	return s, nil
}
