package mqtt

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

// The most that one request carries. A single message may be larger.
const (
	aclsPerRequest, usersPerRequest = 100, 20
	messagesPerRequest              = 500
	messageBytesPerRequest          = 256 << 10
)

// apply carries out the plan. Every step can be repeated.
func (i *importer) apply() error {
	for acls := range slices.Chunk(i.plan.ACLs, aclsPerRequest) {
		if err := i.post("/mqtt/acls", api.NewMQTTACLs{ACLs: acls}); err != nil {
			return fmt.Errorf("create the ACLs: %w", err)
		}
	}
	for users := range slices.Chunk(i.plan.Users, usersPerRequest) {
		if err := i.post("/mqtt/import/users", api.MQTTImportUsers{Users: users}); err != nil {
			return fmt.Errorf("create the users: %w", err)
		}
	}
	var errs []error // the remaining steps do not depend on each other
	if err := i.storeRetained(); err != nil {
		errs = append(errs, fmt.Errorf("store the retained messages: %w", err))
	}
	for _, bridge := range i.plan.Bridges {
		if err := i.post("/connectors", bridge); err != nil {
			errs = append(errs, fmt.Errorf("create connector %s: %w", bridge.Name, err))
		}
	}
	return errors.Join(errs...)
}

func (i *importer) post(path string, body any) error {
	return importArea.CallWithSecrets(i.command, http.MethodPost, path, body, nil)
}

// storeRetained stores the missing messages, and then reads all back to compare them.
func (i *importer) storeRetained() error {
	if i.copied == nil {
		return nil
	}
	now, err := i.compare() // the confirmation may have taken a while
	if err != nil {
		return err
	}
	messages := now.Missing
	for _, topic := range i.pruned() {
		messages = append(messages, api.MQTTImportMessage{Topic: topic, Payload: api.Bytes{Text: new("")}})
	}
	for len(messages) > 0 {
		batch := nextBatch(messages)
		if err := i.post("/mqtt/import/retained", api.MQTTImportMessages{Messages: batch}); err != nil {
			return err
		}
		messages = messages[len(batch):]
	}
	if now, err = i.compare(); err == nil && len(now.Missing) > 0 {
		err = fmt.Errorf("the cluster still lacks %s, such as that of %q", cli.Count(len(now.Missing), "message"), now.Missing[0].Topic)
	}
	return err
}

// nextBatch returns the first messages, at least one, that fit into a request.
func nextBatch(messages []api.MQTTImportMessage) (batch []api.MQTTImportMessage) {
	size := 0
	for _, m := range messages[:min(len(messages), messagesPerRequest)] {
		if text := m.Payload.Text; text != nil { // escaped text can be six times as long
			m.Payload = api.Bytes{Base64: new(base64.StdEncoding.EncodeToString([]byte(*text)))}
		}
		encoded, _ := json.Marshal(m) // plain data always encodes
		if size += len(encoded); size > messageBytesPerRequest && batch != nil {
			break
		}
		batch = append(batch, m)
	}
	return batch
}
