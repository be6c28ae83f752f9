// Package clitest has what the tests of several commands share. It is not shipped.
package clitest
