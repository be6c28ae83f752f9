package accounts

import (
	"cairn/engine/auth/authority"
	"cairn/engine/ensemble/znode"
)

// CAPath is the znode that holds the CA's certificate and private key. A full backup includes it.
const CAPath = znode.PathSecret + "/authority"

// ValidateCA returns an error if the nodes could not load the data as the content of CAPath.
func ValidateCA(data []byte) error {
	_, err := authority.Parse(data)
	return err
}
