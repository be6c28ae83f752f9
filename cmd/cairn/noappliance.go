//go:build !appliance

package main

func runAsInit() {} // see appliance.go
