package kafkaserver

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/settings"
)

func TestTheAddressCheckIsRecognized(t *testing.T) {
	for id, want := range map[string]bool{settings.AddressCheckClientID: true, "a": false, "another-client-with-a-long-name": false} {
		client, server := net.Pipe()
		request := kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
		go func() { _, _ = client.Write(request[1:]) }()
		if got := isAddressCheck(t.Context(), server); got != want {
			t.Errorf("client %s: got %v", id, got)
		}
		server.Close()
	}
}
