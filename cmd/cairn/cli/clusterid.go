package cli

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api/client"
	"cairn/engine/kafka/catalog"
)

// probeCommand returns a command, without a context, that connects to an address. Of c's login flags,
// it has only the given ones.
func probeCommand(c *cobra.Command, at givenAddress, loginFlags []string) (*cobra.Command, error) {
	// Read pipes and prompt on behalf of the command itself, which keeps the results.
	_, err := tlsOf(c)
	if err == nil && slices.Contains(loginFlags, "user") {
		_, err = loginOf(c)
	}
	if err != nil {
		return nil, err
	}
	probe := &cobra.Command{}
	probe.SetErr(c.ErrOrStderr())
	for _, flag := range loginFlags {
		probe.PersistentFlags().AddFlag(ConnectionFlag(c, flag))
	}
	probe.PersistentFlags().Var(&Servers{Port: DefaultPorts[at.flag]}, at.flag, "")
	return probe, probe.ParseFlags([]string{"--" + at.flag, at.text})
}

// clusterIDAt returns the ID of the cluster at an address, or "" if the server does not tell it. Of
// the command's login flags, the connection uses only the given ones.
func clusterIDAt(c *cobra.Command, at givenAddress, loginFlags []string) string {
	probe, err := probeCommand(c, at, loginFlags)
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(c.Context(), 2*DialTime)
	defer cancel()
	probe.SetContext(ctx)
	switch at.flag {
	case "bootstrap":
		return kafkaClusterID(probe)
	case "servers":
		return zooKeeperClusterID(probe)
	}
	cluster, err := FetchAPI(probe, clusterArea, (*client.Client).Cluster)
	if err != nil {
		return ""
	}
	return cluster.ID
}

// kafkaClusterID asks only the bootstrap servers: advertised addresses may lead to another cluster.
func kafkaClusterID(c *cobra.Command) string {
	client, err := Kafka(c)
	if err != nil {
		return ""
	}
	defer client.Close()
	for _, seed := range client.SeedBrokers() {
		request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		if response, err := request.RequestWith(c.Context(), seed); err == nil && response.ClusterID != nil {
			return *response.ClusterID
		}
	}
	return ""
}

func zooKeeperClusterID(c *cobra.Command) string {
	conn, err := ZooKeeper(c)
	if err != nil {
		return ""
	}
	defer conn.Close()
	var cluster struct {
		ID string `json:"id"`
	}
	if data, _, err := conn.Get(catalog.ClusterIDPath); err != nil || json.Unmarshal(data, &cluster) != nil {
		return ""
	}
	return cluster.ID
}
