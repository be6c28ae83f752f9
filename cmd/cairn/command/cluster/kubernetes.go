package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/cmd/cairn/cli/pod"
	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/base/backoff"
	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/platform/identity"
)

const (
	// scaleTimeout limits how long an unreachable API server delays the stop of a pod. The chart's
	// grace periods must leave the node time to stop after it.
	scaleTimeout = time.Minute
	// setupRetryInterval is the delay between attempts to set up a cluster that is not ready yet.
	setupRetryInterval = 2 * time.Second
)

// KubernetesCommand returns `cairn kubernetes`.
func KubernetesCommand() *cobra.Command {
	c := &cobra.Command{Use: "kubernetes", Short: "Run the hooks of the Helm chart, whose image has no shell"}
	cli.Group(c)
	c.AddCommand(kubernetesPreStop(), kubernetesSetup())
	return c
}

func kubernetesPreStop() *cobra.Command {
	c := &cobra.Command{
		Use: "pre-stop [POD]", Short: "Drain this pod's node if its StatefulSet has been scaled down", Args: cobra.MaximumNArgs(1),
		Long: "Ask the Kubernetes API server whether the pod's StatefulSet still includes the pod. If it does\n" +
			"not, run `cairn cluster drain`, and retry until the node has left or refuses. A restart, a scale\n" +
			"to zero and an uninstall do not drain. POD defaults to the host name. The service account must\n" +
			"be allowed to get statefulsets/scale.",
		Example: "  cairn kubernetes pre-stop cairn-2",
	}
	cli.AddHTTP(c)
	cli.WithoutAddress(c)
	account := c.Flags().String("service-account-dir", pod.ServiceAccountDir, "directory with the files token, ca.crt and namespace")
	c.RunE = func(c *cobra.Command, args []string) error {
		apiServer, err := pod.APIServer()
		if err != nil {
			return cli.Usage("%w", err)
		}
		ctx, cancel := context.WithTimeout(c.Context(), scaleTimeout)
		defer cancel()
		scaledDown, err := pod.ScaledDown(ctx, apiServer, *account, append(args, pod.Name())[0])
		if err != nil {
			return err
		}
		if !scaledDown {
			return cli.NewPrinter(c).Result("The StatefulSet was not scaled down, so the node stays in the cluster.", map[string]any{"left": false})
		}
		at, err := drainTarget(c)
		if err != nil {
			return err
		}
		return drainUntilRefused(c, at)
	}
	return c
}

func kubernetesSetup() *cobra.Command {
	c := &cobra.Command{
		Use: "setup ADMIN", Short: "Wait for a new cluster, create its first admin, and enable the security policy", Args: cobra.ExactArgs(1),
		Long: "Wait for a new cluster, create its first admin, and enable the security policy.\n\n" +
			"The command authenticates with the join secret, and retries until it succeeds. It is safe to\n" +
			"repeat: it changes nothing if the cluster has or has had a security policy, or if the user\n" +
			"exists with another password or role.",
		Example: "  cairn kubernetes setup admin --node cairn-nodes:9601 --secret-file secret --password-file password",
	}
	f := c.Flags()
	secretFile := f.String("secret-file", "", "file that contains the cluster's join secret")
	passwordFile := f.String("password-file", "", "file that contains the admin's password")
	at := f.String("node", "", "host:port on which a node listens for other nodes")
	httpPort := f.String("http-port", "9600", "HTTP port of that node")
	noACLs := f.Bool("no-acls", false, "do not enforce Kafka ACLs")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *secretFile == "" || *at == "" {
			return cli.Usage("--secret-file and --node are required")
		}
		if err := auth.CheckName(args[0]); err != nil {
			return cli.Usage("%w", err)
		}
		s := clusterSetup{admin: cli.Login{User: args[0]}, policy: api.SecurityEnabling{Force: true, NoACLs: *noACLs}}
		var err error
		if s.admin.Password, err = cli.PromptPassword(c, *passwordFile); err != nil {
			return err
		}
		if s.secret, s.node, err = joining.BySecret(c.Context(), *secretFile, *at); err != nil {
			return err
		}
		host, _, _ := net.SplitHostPort(s.node) // bySecret has validated it
		s.http = net.JoinHostPort(host, *httpPort)
		return s.run(c)
	}
	return c
}

// clusterSetup secures a new cluster.
type clusterSetup struct {
	secret     identity.Secret
	node, http string
	admin      cli.Login
	policy     api.SecurityEnabling
	created    bool // this process has created the admin
}

func (s *clusterSetup) run(c *cobra.Command) error {
	reported := ""
	for {
		err := s.attempt(c.Context())
		refused, ok := errors.AsType[*cli.StatusError](err)
		secured := err != nil && strings.Contains(err.Error(), auth.ErrSecured.Error())
		switch {
		case err == nil, secured && s.created: // the response to an earlier attempt may have been lost
			return cli.NewPrinter(c).Result("User "+s.admin.User+" is an admin, and the security policy is enabled.", map[string]any{"changed": true})
		case secured:
			return cli.NewPrinter(c).Result("The cluster has been set up before, so nothing was changed.", map[string]any{"changed": false})
		case ok && refused.Status == http.StatusForbidden && strings.Contains(refused.Message, "requires the role"):
			return cli.NewPrinter(c).Result("User "+s.admin.User+" exists with another role, so nothing was changed.", map[string]any{"changed": false})
		case ok && refused.Status == http.StatusUnauthorized && !s.created:
			return cli.NewPrinter(c).Result("User "+s.admin.User+" exists with another password, so nothing was changed.", map[string]any{"changed": false})
		case err.Error() != reported:
			reported = err.Error()
			cli.Note(c, "waiting for the cluster: %s", reported)
		}
		if !backoff.Sleep(c.Context(), setupRetryInterval) {
			return err
		}
	}
}

func (s *clusterSetup) attempt(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, err := cluster.CreateUser(ctx, cli.Site.DialContext, s.node, s.secret, accounts.UserChange{Name: s.admin.User, Password: s.admin.Password, Role: "admin", Initial: true})
	if errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("the node at %s must be upgraded first, because its release cannot tell whether the cluster has been set up", s.node)
	}
	if err != nil && !strings.Contains(err.Error(), auth.ErrExists.Error()) { // only the error's text crosses the network
		return err
	}
	s.created = s.created || err == nil
	authority, err := cluster.FetchCA(ctx, cli.Site.DialContext, s.node, s.secret)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(authority)) // without a certificate, the handshake fails
	transport := &http.Transport{DialContext: cli.Site.DialContext, DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	node := cli.HTTPClient{Client: &http.Client{Transport: transport}, Base: "https://" + s.http, At: s.http, Login: s.admin}
	_, err = node.Call(ctx, http.MethodPut, api.Prefix+"/security/policy", s.policy)
	return err
}
