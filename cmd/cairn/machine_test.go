package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestMachineCommandsWithoutTheImage(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	for _, command := range []string{"status", "disks", "install sda", "licences", "restart"} {
		r := cairn("", strings.Fields("machine "+command+" --http "+node.Listener.Addr().String())...)
		if r.code != 1 || !strings.Contains(r.errs, "does not run the cairn image") {
			t.Errorf("%s: %+v", command, r)
		}
	}
}
