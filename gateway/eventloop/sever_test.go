package eventloop

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

func TestSeverWhileLoopsAreBlocked(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		if h.tlsAddr != "" {
			return // The driver does not own a TLS listener.
		}
		client, err := net.Dial("tcp", h.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		h.await("the session", func() bool {
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.opened == 1
		})
		release := make(chan struct{})
		defer close(release)
		for _, post := range Loops(h.driver) {
			post(func() { <-release })
		}
		h.driver.Sever()
		_ = client.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := client.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the connection is still open: %v", err)
		}
	})
}
