package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/engine/auth"
	"cairn/platform/plaintext"
	"cairn/platform/terminal"
)

// SecretMax is the maximum number of bytes read from standard input for a secret or password.
const SecretMax = 4096

// Confirm asks a yes-or-no question. It returns false if standard input is not a terminal.
func Confirm(c *cobra.Command, prompt string) bool {
	if !terminal.Is(c.InOrStdin()) {
		return false
	}
	_, _ = fmt.Fprint(c.ErrOrStderr(), prompt+" [y/N] ")
	reply, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	if err != nil {
		_, _ = fmt.Fprintln(c.ErrOrStderr()) // the terminal has not echoed a line break
		return false
	}
	reply = strings.ToLower(strings.TrimSpace(reply))
	return reply == "y" || reply == "yes"
}

// PromptPassword reads a new password and validates it before any node is contacted.
func PromptPassword(c *cobra.Command, file string) (password string, err error) {
	if file != "" {
		password, err = passwordIn(file)
	} else {
		password, err = ReadPassword(c, "Password: ", "Repeat password: ")
	}
	if err != nil {
		return "", err
	}
	return password, auth.CheckPassword(password)
}

// ReadPassword returns the first line of standard input. On a terminal, it asks each of the prompts
// instead, and the answers must be equal.
func ReadPassword(c *cobra.Command, prompts ...string) (string, error) {
	in := c.InOrStdin()
	if !terminal.Is(in) {
		text, err := io.ReadAll(io.LimitReader(in, SecretMax))
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		return PasswordOf(text)
	}
	replies, err := terminal.Prompt(in.(*os.File), c.ErrOrStderr(), prompts...)
	if err != nil {
		return "", err
	}
	if len(slices.Compact(replies)) > 1 {
		return "", errors.New("the passwords do not match")
	}
	return replies[0], nil
}

// passwordIn returns the first line of a file.
func passwordIn(file string) (string, error) {
	b, err := plaintext.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	password, err := PasswordOf(b)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	return password, nil
}

// PasswordOf returns the first line of a file's content. It need not be UTF-8, because other
// systems accept such passwords.
func PasswordOf(file []byte) (string, error) {
	password := FirstLine(plaintext.Decode(file))
	return password, plaintext.CheckNUL([]byte(password))
}

// FirstLine returns the first line of a file.
func FirstLine(b []byte) string {
	line, _, _ := strings.Cut(string(b), "\n")
	return strings.TrimSuffix(line, "\r")
}
