package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// onNode lists the commands, groups and flags that work on the files or the kernel of a node's machine.
var onNode = []string{
	"start", "demo", "data", "probe", "tune", "kubernetes", "cluster recover", "cluster rejoin", "join --data", "restore --data",
}

// CheckSystem refuses a command that cannot run on an operating system, which is a value of GOOS.
func CheckSystem(c *cobra.Command, system string) error {
	if system == "linux" {
		return nil
	}
	_, command, _ := strings.Cut(c.CommandPath(), " ")
	for _, entry := range onNode {
		name, flag, _ := strings.Cut(entry, " --")
		if strings.HasPrefix(command+" ", name+" ") && (flag == "" || c.Flags().Changed(flag)) {
			return Usage("`cairn %s` must run on a node's machine, which needs Linux; this build is only a client", entry)
		}
	}
	if system == "windows" && c.Flags().Changed("exec") {
		return Usage("--exec needs /bin/sh: run this command on Linux or macOS, or in WSL")
	}
	return nil
}
