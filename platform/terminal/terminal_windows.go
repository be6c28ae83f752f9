package terminal

import (
	"os"

	"golang.org/x/sys/windows"
)

func isTerminal(f *os.File) bool {
	return windows.GetConsoleMode(windows.Handle(f.Fd()), new(uint32)) == nil
}

func columns(f *os.File) int {
	var info windows.ConsoleScreenBufferInfo
	if windows.GetConsoleScreenBufferInfo(windows.Handle(f.Fd()), &info) != nil {
		return 0
	}
	return int(info.Window.Right-info.Window.Left) + 1
}

func hideInput(f *os.File) (restore func() error, _ error) {
	console, was := windows.Handle(f.Fd()), uint32(0)
	if err := windows.GetConsoleMode(console, &was); err != nil {
		return nil, err
	}
	silent := was&^windows.ENABLE_ECHO_INPUT | windows.ENABLE_LINE_INPUT | windows.ENABLE_PROCESSED_INPUT
	return func() error { return windows.SetConsoleMode(console, was) }, windows.SetConsoleMode(console, silent)
}

// Typed returns false, because a command on Windows cannot tell a person from a batch file.
func Typed(*os.File) bool { return false }
