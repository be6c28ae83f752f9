package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

// address returns the server's address for a flag.
func (s *testNode) address(flag string) string {
	return s.at[strings.ToLower(cli.ProtocolNames[flag])].String()
}

// runWithDefault runs a command as if the flag had the given default address.
func runWithDefault(t *testing.T, flag, address, line string) error {
	root, args := rootCommand(), strings.Fields(line)
	c, _, _ := root.Find(args)
	if _, given := cli.AddressGiven(c, flag); !given {
		if err := cli.ConnectionFlag(c, flag).Value.Set(address); err != nil {
			t.Fatal(err)
		}
	}
	root.SetArgs(args)
	root.SetOut(io.Discard)
	return root.ExecuteContext(cli.WithCertificateNote(t.Context()))
}

func wantOtherCluster(t *testing.T, err error, source string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), source+" is ") {
		t.Errorf("got %v, want a refusal because of %s", err, source)
	}
}

func TestAddressesOfOtherProtocols(t *testing.T) {
	withoutContexts(t)
	local, remote := serveNode(t), serveNode(t)
	lines := map[string]string{"bootstrap": "topic list", "http": "connect list", "servers": "zk ls /"}
	for own, line := range lines {
		for other := range lines {
			for via, data := range map[string]string{"port": "", "socket": local.data} {
				if other == own {
					continue
				}
				t.Run(own+" "+other+" "+via, func(t *testing.T) {
					run := func(variable, value string) error {
						t.Setenv(variable, value)
						return runWithDefault(t, own, local.address(own), line)
					}
					t.Setenv("CAIRN_DATA", data)
					if err := run(cli.VariableOf(other), local.address(other)); err != nil {
						t.Errorf("the same cluster: %v", err)
					}
					wantOtherCluster(t, run(cli.VariableOf(other), remote.address(other)), cli.VariableOf(other))
					if err := run(cli.VariableOf(own), local.address(own)); err != nil {
						t.Errorf("the command's own address: %v", err)
					}
				})
			}
		}
	}
	local.onSocket(cli.ExitFailed, "1 problem found", "doctor -b "+remote.address("bootstrap"))
	t.Setenv("CAIRN_BOOTSTRAP", remote.address("bootstrap"))
	for _, line := range []string{"cluster drain", "restore --cancel", "client-config --for java"} {
		local.onSocket(cli.ExitUsage, "CAIRN_BOOTSTRAP is", line)
	}
	local.onSocket(cli.ExitUsage, "requires --secret-file", "user create anna --node "+remote.address("http"))

	// The socket's owner needs no login at the named address.
	t.Setenv("CAIRN_BOOTSTRAP", "")
	local.onSocket(cli.ExitOK, "", "user create anna")
	t.Setenv("CAIRN_HTTP", local.address("http"))
	local.onSocket(cli.ExitOK, "", "topic list")
}

func TestAnUnnamedServerGetsNoCredentialsOrChanges(t *testing.T) {
	withoutContexts(t)
	named := serveNode(t)
	unnamed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.Header.Get("Authorization") != "" {
			t.Errorf("%s %s with %v", r.Method, r.URL, r.Header)
		}
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer unnamed.Close()
	address, stopped := unnamed.Listener.Addr().String(), t.TempDir()
	login := " --user anna --password-file " + writeFile(t, stopped, "password", "correct horse")
	for _, v := range [][2]string{{"CAIRN_BOOTSTRAP", named.address("bootstrap")}, {"CAIRN_DATA", named.data}, {"CAIRN_DATA", stopped}} {
		t.Setenv(v[0], v[1])
		wantOtherCluster(t, runWithDefault(t, "http", address, "user delete bert"+login), v[0])
		t.Setenv(v[0], "")
	}
	for _, data := range []string{stopped, filepath.Join(stopped, "typo")} {
		t.Setenv("CAIRN_DATA", data)
		if err := runWithDefault(t, "http", address, "user delete bert"); err == nil || !strings.Contains(err.Error(), data) {
			t.Errorf("CAIRN_DATA=%s: %v", data, err)
		}
	}
	t.Setenv("CAIRN_DATA", named.data)
	if err := runWithDefault(t, "http", named.address("http"), "user list"+login); err != nil {
		t.Errorf("the default address of the selected node: %v", err)
	}
}

func TestOtherUsersReachTheSelectedNodeOverTCP(t *testing.T) {
	withoutContexts(t)
	s, data := serveNode(t), t.TempDir()
	socket := filepath.Join(data, "cairn.sock")
	if err := os.WriteFile(socket, nil, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := os.ReadFile(socket); err == nil {
		t.Skip("permissions do not apply to this user")
	}
	t.Setenv("CAIRN_DATA", data)
	if err := runWithDefault(t, "bootstrap", s.address("bootstrap"), "topic list"); err != nil {
		t.Error(err)
	}
}
