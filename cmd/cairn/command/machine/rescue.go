package machine

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/engine/api"
	"cairn/platform/identity"
	"cairn/platform/plaintext"
)

var networkRoutes = cli.APIArea{Feature: "this command", Timeout: 90 * time.Second, UsageCodes: []string{"invalid_request"}}

// withSecret runs a command, which authenticates with the join secret if --secret-file is set.
func withSecret(c *cobra.Command, run func() error) error {
	if file, _ := c.Flags().GetString("secret-file"); file != "" {
		secret, err := joining.SecretIn(file)
		if err != nil {
			return cli.Usage("%w", err)
		}
		config, err := identity.Join(*secret)
		if err != nil {
			return err
		}
		cli.UseTLS(c, config)
	}
	err := run()
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("%w; if the machine has no cluster yet, use --secret-file", err)
	}
	return err
}

func machineAddPeer() *cobra.Command {
	return &cobra.Command{
		Use: "add-peer HOST[:PORT]", Args: cobra.ExactArgs(1),
		Short: "Tell the machine where another node is, on a network that drops multicast",
		Long: "Tell a machine that waits for its cluster, or has no quorum, where another node is. The machine\n" +
			"tries the address within 30 seconds, and until its node restarts. The default port is 9601.",
		Example: "  cairn machine add-peer 192.168.1.11 --http 192.168.1.10 --secret-file cairn.toml",
		RunE: func(c *cobra.Command, args []string) error {
			err := networkRoutes.Send(c, http.MethodPost, "/appliance/peers", map[string]string{"address": args[0]}, nil)
			if err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("the machine will look for a node at "+args[0], map[string]any{"ok": true})
		},
	}
}

func machineReach() *cobra.Command {
	c := &cobra.Command{
		Use: "reach HOST:PORT", Args: cobra.ExactArgs(1),
		Short: "Test a connection from the machine, and show which step fails",
		Long: "Make the machine connect to HOST:PORT, and show each step: dns, route, tcp, and if requested\n" +
			"proxy and tls. With a proxy, the first three steps lead to the proxy. The exit code is 1 if a\n" +
			"step fails.",
		Example: "  cairn machine reach 192.168.1.11:9601\n" +
			"  cairn machine reach kafka.example.com:9093 --handshake --proxy http://proxy.lan:3128",
	}
	f := c.Flags()
	handshake := f.Bool("handshake", false, "also do a TLS handshake with HOST, and verify its certificate")
	f.String("trust", "", "PEM file with the CA of HOST; implies --handshake (default: the public CAs)")
	f.String("proxy", "", "connect through this proxy: http://HOST:PORT or socks5://HOST:PORT")
	f.String("proxy-user", "", "user for the proxy")
	f.String("proxy-password-file", "", "file that contains the password for the proxy")
	c.RunE = func(c *cobra.Command, args []string) error {
		settings, err := reachSettings(c)
		if err != nil {
			return err
		}
		var report api.ReachReport
		request := api.ReachRequest{Address: args[0], TLS: *handshake, Settings: settings}
		if err := networkRoutes.Send(c, http.MethodPost, "/appliance/reach", request, &report); err != nil {
			return err
		}
		out := cli.NewPrinter(c)
		for _, s := range report.Steps {
			result := "ok"
			if !s.OK {
				result, err = "FAILED", fmt.Errorf("the machine cannot reach %s: the step %s failed", args[0], s.Name)
			}
			out.Line(fmt.Sprintf("%-6s %-7s %s", s.Name, result, strings.ReplaceAll(s.Detail, trustSetting, "--trust")))
		}
		return errors.Join(cli.PrintJSON(out, report), err)
	}
	return c
}

const trustSetting = "ssl.truststore.certificates"

// reachSettings translates the flags into a connector's settings.
func reachSettings(c *cobra.Command) (map[string]string, error) {
	settings := map[string]string{}
	for flag, key := range map[string]string{"proxy": "proxy.url", "proxy-user": "proxy.username"} {
		if value, _ := c.Flags().GetString(flag); value != "" {
			settings[key] = value
		}
	}
	for flag, key := range map[string]string{"trust": trustSetting, "proxy-password-file": "proxy.password"} {
		if name, _ := c.Flags().GetString(flag); name != "" {
			text, err := plaintext.ReadFile(name)
			if err == nil {
				text, err = plaintext.Text(text)
			}
			if err != nil {
				return nil, cli.Usage("--%s: %w", flag, err)
			}
			settings[key] = strings.TrimRight(string(text), "\r\n")
		}
	}
	return settings, nil
}
