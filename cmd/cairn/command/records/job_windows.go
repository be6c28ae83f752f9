package records

import "os/exec"

// detach is never called, because cli.CheckSystem refuses --exec on Windows.
func detach(*exec.Cmd) {}
