package api

// The DNS-SD service types that a node announces, and the keys in their TXT records.
const (
	ServiceNode       = "_cairn._tcp"
	ServiceKafka      = "_kafka._tcp"
	ServiceMQTT       = "_mqtt._tcp"
	ServiceSecureMQTT = "_secure-mqtt._tcp"
	ServiceZooKeeper  = "_zookeeper._tcp"

	TextJoin    = "join"    // the fingerprint of the join secret
	TextNode    = "node"    // the node ID
	TextLogin   = "login"   // Kafka's security protocol, unless it is PLAINTEXT
	TextCluster = "cluster" // the first ClusterDigits digits of the ensemble ID
	TextMembers = "members" // the IP addresses of the members, with commas between

	// ClusterDigits is how many digits of the ensemble ID are announced: enough to distinguish the
	// clusters on one network.
	ClusterDigits = 8
)
