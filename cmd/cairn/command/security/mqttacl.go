package security

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/previous"
	"cairn/engine/api"
	"cairn/engine/auth/acl"
)

// filtersPerDeletion is the limit of api.MQTTACLDeletion.
const filtersPerDeletion = 200

var mqttACLArea = cli.APIArea{Feature: "MQTT ACLs", Timeout: 30 * time.Second, ResponseBytesMax: 32 << 20}

// callMQTTACLs sends a request to /mqtt/acls. The fields of the query that are empty match all.
func callMQTTACLs(c *cobra.Command, method string, query api.MQTTACL, body any) (result api.MQTTACLs, _ error) {
	values := url.Values{}
	for name, value := range map[string]string{"user": query.User, "operation": query.Operation, "filter": query.Filter} {
		if value != "" {
			values.Set(name, value)
		}
	}
	err := mqttACLArea.Send(c, method, "/mqtt/acls?"+values.Encode(), body, &result)
	return result, err
}

// mqttACLsOf returns an ACL for each filter and operation, given the arguments USER [OPERATION…].
func mqttACLsOf(on aclResourceFlags, permission string, args, filters []string) (all []api.MQTTACL, _ error) {
	if on.named() || *on.host != "" {
		return nil, cli.Usage("MQTT ACLs cannot be combined with --host or a Kafka resource: run a separate command")
	}
	var operations []string
	if len(args) == 1 {
		args = []string{args[0], "all"}
	}
	for _, word := range args[1:] {
		switch word = strings.ToLower(word); word {
		case "read", "write":
			operations = append(operations, word)
		case "all":
			operations = append(operations, "read", "write")
		default:
			return nil, cli.Usage("unknown MQTT operation %q; valid operations are read (subscribe), write (publish) and all", word)
		}
	}
	for _, filter := range filters {
		if filter == "" && len(*on.mqtt) > 0 {
			return nil, cli.Usage("--mqtt needs a topic filter, and cannot be combined with --all-mqtt")
		}
		for _, operation := range operations {
			all = append(all, api.MQTTACL{User: strings.TrimPrefix(args[0], acl.UserPrefix), Permission: permission, Operation: operation, Filter: filter})
		}
	}
	return all, nil
}

func addMQTTACLs(c *cobra.Command, on aclResourceFlags, permission string, args []string) error {
	acls, err := mqttACLsOf(on, permission, args, *on.mqtt)
	if err != nil {
		return err
	}
	made, err := callMQTTACLs(c, http.MethodPost, api.MQTTACL{}, api.NewMQTTACLs{ACLs: acls})
	if err != nil {
		return err
	}
	if !made.Enforced {
		cli.Note(c, "ACLs are not enforced yet: see `cairn security enable`")
	}
	return cli.NewPrinter(c).Result("Created "+cli.Count(len(made.ACLs), "MQTT ACL")+".", map[string]any{"user": args[0], "created": len(made.ACLs)})
}

func removeMQTTACLs(c *cobra.Command, on aclResourceFlags, args []string, anyFilter bool) error {
	filters := *on.mqtt
	if anyFilter {
		filters = []string{""}
	}
	queries, err := mqttACLsOf(on, "", args, filters)
	if err != nil {
		return err
	}
	remove := deleteByFilters
	if anyFilter {
		remove = deleteEach
	}
	removed, err := remove(c, queries)
	if previous.LacksRoute(err) {
		removed, err = deleteEach(c, queries)
	}
	if err != nil {
		return err
	}
	return cli.NewPrinter(c).Result("Removed "+cli.Count(removed, "MQTT ACL")+".", map[string]any{"user": args[0], "removed": removed})
}

// removeMQTTACLsBesideKafka removes a user's MQTT ACLs with any of the operations, in the cluster
// that the command reaches over Kafka's protocol.
func removeMQTTACLsBesideKafka(c *cobra.Command, user string, operations []kadm.ACLOperation) (removed int, _ error) {
	query := url.Values{"user": {strings.TrimPrefix(user, acl.UserPrefix)}}
	all := slices.Contains(operations, kadm.OpAny) || slices.Contains(operations, kadm.OpAll)
	read, write := slices.Contains(operations, kadm.OpRead), slices.Contains(operations, kadm.OpWrite)
	switch {
	case all, read && write:
	case read:
		query.Set("operation", "read")
	case write:
		query.Set("operation", "write")
	default:
		return 0, nil
	}
	at, err := cli.ConsoleBesideKafka(c, "http")
	if err != nil {
		return 0, err
	}
	var result api.MQTTACLs
	err = mqttACLArea.Call(c.Context(), at, http.MethodDelete, "/mqtt/acls?"+query.Encode(), nil, &result)
	return len(result.ACLs), err
}

// deleteByFilters needs queries that combine each of their filters with each of their operations.
func deleteByFilters(c *cobra.Command, queries []api.MQTTACL) (removed int, _ error) {
	var operations, filters []string
	for _, q := range queries {
		operations, filters = append(operations, q.Operation), append(filters, q.Filter)
	}
	slices.Sort(operations)
	slices.Sort(filters)
	request := api.MQTTACLDeletion{User: queries[0].User, Operations: slices.Compact(operations)}
	for request.Filters = range slices.Chunk(slices.Compact(filters), filtersPerDeletion) {
		var result api.MQTTACLs
		if err := mqttACLArea.Send(c, http.MethodPost, "/mqtt/acls/deletion", request, &result); err != nil {
			return removed, err
		}
		removed += len(result.ACLs)
	}
	return removed, nil
}

func deleteEach(c *cobra.Command, queries []api.MQTTACL) (removed int, _ error) {
	for _, query := range queries {
		result, err := callMQTTACLs(c, http.MethodDelete, query, nil)
		if err != nil {
			return removed, err
		}
		removed += len(result.ACLs)
	}
	return removed, nil
}

func listMQTTACLs(c *cobra.Command, args []string) error {
	var query api.MQTTACL
	if len(args) > 0 {
		query.User = strings.TrimPrefix(args[0], acl.UserPrefix)
	}
	found, err := callMQTTACLs(c, http.MethodGet, query, nil)
	if err != nil {
		return err
	}
	return printMQTTACLs(cli.NewPrinter(c), found)
}

// listMQTTACLsBesideKafka completes a list of Kafka's ACLs with the MQTT ACLs of the same cluster.
// JSON lines have only Kafka's fields, so they get a note instead.
func listMQTTACLsBesideKafka(c *cobra.Command, args []string) error {
	query := url.Values{}
	if len(args) > 0 {
		query.Set("user", strings.TrimPrefix(args[0], acl.UserPrefix))
	}
	var found api.MQTTACLs
	at, err := cli.ConsoleBesideKafka(c, "http")
	if err == nil {
		err = mqttACLArea.Call(c.Context(), at, http.MethodGet, "/mqtt/acls?"+query.Encode(), nil, &found)
	}
	switch out := cli.NewPrinter(c); {
	case err != nil:
		cli.Note(c, "this list lacks any MQTT ACLs, which `cairn acl list --mqtt` shows: %v", err)
	case len(found.ACLs) == 0:
	case out.JSON:
		cli.Note(c, "this list lacks %s: run it again with --mqtt", cli.Count(len(found.ACLs), "MQTT ACL"))
	default:
		out.Line("")
		out.Line("MQTT ACLs:")
		return printMQTTACLs(out, found)
	}
	return nil
}

func printMQTTACLs(out cli.Printer, found api.MQTTACLs) error {
	var rows [][]any
	headings := []string{"USER", "RULE", "OPERATION", "FILTER"}
	if slices.ContainsFunc(found.ACLs, func(a api.MQTTACL) bool { return a.Mosquitto != "" }) {
		headings = append(headings, "MOSQUITTO")
	}
	for _, a := range found.ACLs {
		rows = append(rows, []any{a.User, a.Permission, a.Operation, a.Filter, cmp.Or(a.Mosquitto, "-")}[:len(headings)])
	}
	return out.Table(headings, rows)
}
