package connectors

import (
	"errors"

	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/builtin"
	"cairn/engine/internal/services/transform"
)

// Check validates the connectors of cairn.toml. kafka tells whether the node serves Kafka.
func Check(files map[string]map[string]string, kafka bool) error {
	switch {
	case len(files) == 0:
		return nil
	case !kafka:
		return errors.New("connectors need Kafka, which this node does not serve: remove the [connector] tables, or add kafka to roles")
	}
	if err := connect.CheckFiles(builtin.Types(), files); err != nil {
		return err
	}
	return transform.CheckFiles(files)
}

// Warnings returns the problems of the connectors of cairn.toml that do not keep the node from starting.
func Warnings(files map[string]map[string]string, path string) []string {
	return connect.ExposedSecrets(builtin.Types, files, path)
}
