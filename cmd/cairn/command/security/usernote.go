package security

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/auth/acl"
)

// noteUnknownUser writes a note to standard error if an ACL's principal is not a user of the
// cluster. That is not an error: the principal may come from a client certificate or an OAuth token,
// or the user may be created later. The note is omitted if the users cannot be listed.
func noteUnknownUser(c *cobra.Command, adm *kadm.Client, principal string) {
	name := strings.TrimPrefix(principal, acl.UserPrefix)
	if name == acl.Wildcard || principal == acl.Anonymous {
		return
	}
	if users, err := adm.DescribeUserSCRAMs(c.Context(), name); err == nil && errors.Is(users[name].Err, kerr.ResourceNotFound) {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "Note: the cluster has no user %q. Check the name with `cairn user list`, unless it comes from your own CA or OAuth server.\n", name)
	}
}
